// For the random test: a shard group with one real state. It only imitates Raft's elections.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/kv/shard_state.h"
#include "pkg/testing/engine/memory_engine.h"

namespace kdb::rounds::random_test {

class Group {
 public:
  struct Observer {
    std::function<void()> on_entry;
    std::function<void(std::string_view)> on_stored;  // gets each value that the entry writes
  };

  Group(uint64_t gid, uint32_t level, const kv::Rules& rules, const Clock& clock,
        Observer observer);

  // These return the encoded result.
  std::string Apply(kv::EntryKind kind, std::string_view body);
  std::string Read(uint64_t id, std::string_view batch);
  // Runs a command in a session that stands for all servers, and returns its reply.
  std::string Run(const wire::CommandArgs& args);

  // Logs an expiry step, which also collects garbage.
  void Expire();
  // Checks the records of each slot that it holds against each other, and against the counts.
  absl::Status Audit() const;

  std::vector<std::string> Members() const;
  // Nobody leads until Elect.
  void Depose();
  void Elect(Random& random);
  // Its servers are gone for good.
  void ShutDown();
  std::vector<uint64_t> ProxySessions() const;

  uint64_t gid() const { return gid_; }
  const std::string& leader() const { return leader_; }
  uint64_t term() const { return term_; }
  bool down() const { return down_; }
  kv::ShardState& state() { return *state_; }

 private:
  const uint64_t gid_;
  const Clock& clock_;
  const Observer observer_;
  const std::unique_ptr<storage::MemoryEngine> memory_ = storage::NewMemoryEngine();
  const std::unique_ptr<storage::Engine> engine_;
  obs::Registry metrics_;
  std::unique_ptr<kv::ShardState> state_;
  uint64_t entries_ = 0;
  wire::BatchHeader own_batch_{.may_step = true, .may_borrow = true};
  std::string leader_;
  uint64_t term_ = 1;
  bool down_ = false;
};

}  // namespace kdb::rounds::random_test
