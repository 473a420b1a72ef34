// A log, and what a cold replica made of it. Other replicas must make the same of it.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "pkg/base/random.h"
#include "pkg/kv/replica_fixture_test.h"
#include "pkg/server/kv_server.h"

namespace kdb::determinism {

// Rules so small that short commands reach every limit.
inline constexpr kv::Rules kTinyRules{.limits = {.max_value_bytes = 20'000,
                                                 .max_reply_bytes = 30'000,
                                                 .max_head_value_bytes = 200,
                                                 .chunk_bytes = 512,
                                                 .page_bytes = 96,
                                                 .work_per_step = 800,
                                                 .elements_at_once = 3,
                                                 .copy_lease_ms = 150},
                                      .batch_budget_bytes = 8000,
                                      .batch_budget_steps = 20'000,
                                      .session_window_batches = 4,
                                      .session_window_bytes = 3000,
                                      .max_batch_reply_bytes = 35'000,
                                      .max_batch_written_bytes = 30'000,
                                      .garbage_pages_per_step = 8,
                                      .scripts = {.steps = 100'000}};

// Gives every setting of kdb-kv a random value that its table accepts, often an extreme one. From
// kDigestLevel on, op-memory may be as tiny as the rules.
server::KvOptions DrawSettings(Random& random, uint32_t level);

// The state after one entry.
struct Outcome {
  Payload result;
  uint32_t level = 0;
  uint64_t rev = 0;
  uint64_t digest = 0;
  uint64_t state_hash = 0;
};

using Records = std::vector<std::pair<std::string, std::string>>;

struct History {
  kv::Log log;
  std::vector<Outcome> outcomes;
  std::map<raft::Index, Records> checkpoints;

  const Outcome& at(raft::Index index) const { return outcomes.at(index - 1); }
  // Returns an engine with the state at that checkpoint.
  std::unique_ptr<storage::Engine> Restore(raft::Index checkpoint) const;
};

// Opens a new ShardState for each entry, without caches and listeners. So it has only the disk and
// the entry.
class ColdReplica {
 public:
  explicit ColdReplica(uint64_t seed) : random_(seed) {}

  // Applies the entry, and adds it to the history.
  const Outcome& Apply(const raftnode::CommittedEntry& entry);

  const storage::Engine& engine() const { return *engine_; }
  const raftnode::Membership& membership() const { return membership_; }
  History TakeHistory() { return std::move(history_); }

 private:
  Random random_;
  const std::unique_ptr<storage::Engine> engine_ = storage::NewMemoryEngine();
  kv::ShardOptions options_;
  raftnode::Membership membership_;
  History history_;
};

}  // namespace kdb::determinism
