// The leader measures its databases that have a limit, and logs their sizes. Those entries evict
// keys, let waiting writers go on, and say whether a database is full.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "absl/status/status.h"
#include "pkg/base/clock.h"
#include "pkg/base/executor.h"
#include "pkg/base/gated_executor.h"
#include "pkg/kv/limits/database_meter.h"
#include "pkg/kv/limits/limit_entries.h"
#include "pkg/kv/shard_state.h"
#include "pkg/obs/metrics.h"
#include "pkg/redis/databases.h"
#include "pkg/server/proposer.h"

namespace kdb::server {

// Thread-safe. All of its work runs on the executor.
class LimitKeeper {
 public:
  // All outlive it.
  struct Parts {
    kv::ShardState& state;
    size_t op_memory;  // this replica's setting
    Proposer& proposer;
    Executor& executor;  // it reads the disk there, and writers may wait for it
    const Clock& clock;
    obs::Registry& metrics;
    std::function<bool()> leads;  // and has applied the entries of earlier leaders
    std::function<void(const absl::Status&)> on_fatal;  // the state cannot be read
  };
  explicit LimitKeeper(const Parts& parts);
  ~LimitKeeper();

  // Waits for the running task; no other begins. Proposals may still call back.
  void Stop() { tasks_.Close(); }

 private:
  struct Database;
  // Shared with the meters, which keep its snapshot.
  using View = std::shared_ptr<const kv::ShardState::View>;

  void Tick();
  void Look();
  absl::Status LookAtAll();
  absl::Status LookAt(Database& database, const View& view);
  // Returns the entry that the database needs now, if any.
  std::optional<kv::Measurement> Judge(Database& database, uint64_t all_keys, bool can_evict) const;
  void Log(Database& database, const kv::Measurement& measurement);

  const Parts parts_;
  std::array<std::unique_ptr<Database>, redis::kDatabases> databases_;
  redis::DatabaseSet logging_;  // these have an entry under way
  Clock::Duration busy_until_{};
  GatedExecutor tasks_;
};

}  // namespace kdb::server
