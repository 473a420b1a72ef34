// The mover and the settler reach their replica through this interface. The mover's settings are
// here too.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "absl/status/status.h"
#include "pkg/kv/moves/move_step.h"
#include "pkg/kv/shard_state.h"
#include "pkg/raftnode/raft_node.h"
#include "pkg/server/moves/slot_throttle.h"

namespace kdb::server {

struct MoverOptions {
  // Slots that are sent, frozen and handed over together. A failed attempt sends them again.
  size_t portion_slots = 64;
  size_t portion_bytes = 64 << 20;  // or one slot
  size_t op_bytes = 256 << 10;      // or one record
  size_t ops_in_flight = 3;
  // A scan catches up when the changed keys take this much memory. Four times as much throttles.
  size_t catch_up_bytes = 2 << 20;
  // An attempt that has sent this much outlasts a missed freeze, an old loan or a silent target,
  // for up to `long_patience`. A smaller one gives way to other moves.
  size_t precious_bytes = 8 << 20;
  std::chrono::milliseconds long_patience{300'000};
  // The slots are frozen when no more than this is left to send.
  size_t freeze_records = 1000;
  size_t freeze_bytes = 1 << 20;
  // The target must acknowledge the last pass within it. It doubles after each miss, three times.
  std::chrono::milliseconds freeze_limit{500};
  // An attempt waits this long for an old loan before it freezes. A dead proxy's loan ends sooner.
  std::chrono::milliseconds loan_patience{3000};
  int patient_passes = 5;  // that may fail to shrink the rest before writers are throttled
  std::chrono::milliseconds max_skew{1000};  // between both groups' log times, once converted
  std::chrono::milliseconds look_every{100};
};

// Thread-safe.
class MoveSource {
 public:
  virtual ~MoveSource() = default;

  virtual kv::ShardState& state() = 0;
  // The term in which this member leads, has applied all entries of earlier terms, and has reached
  // the floor; 0: none.
  virtual raft::Term SettledTerm() const = 0;
  // `done` gets the entry's result, on any thread.
  virtual void ProposeStep(const kv::MoveStep& step, raftnode::ProposeDone done) = 0;
  virtual int64_t LogNowMs() = 0;
  // Relates log time to the members' clocks.
  virtual exec::LogCalendar Calendar() = 0;
  virtual bool DiskIsShort() const = 0;
  virtual SlotThrottle& throttle() = 0;
  // The state cannot be read, and the replica must not go on.
  virtual void OnUnreadable(const absl::Status& why) = 0;
};

}  // namespace kdb::server
