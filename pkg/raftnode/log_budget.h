// How much log there is: when to flush the state machine, and up to where the log may be cut.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <limits>
#include <map>
#include <optional>
#include <vector>

#include "pkg/base/clock.h"
#include "pkg/raft/raft.h"
#include "pkg/raftnode/disk_watch.h"
#include "pkg/wal/wal.h"

namespace kdb::raftnode {

// Bookkeeping only. Not thread-safe.
class LogBudget {
 public:
  // A member that installs a snapshot, or is restarted, comes back: it is gone when nothing was
  // heard of it for so long.
  static constexpr std::chrono::minutes kGoneAfter{5};
  static constexpr size_t kMostReaders = 16;
  // A restart applies again what was not flushed, and on cold caches. In time of a processor: who
  // waits for one would flush ever more often, and wait the longer.
  static constexpr std::chrono::seconds kMostReplay{3};
  // Deleted data frees its space only after a flush.
  static constexpr std::chrono::seconds kFlushIntervalWhenFull{2};

  struct Options {
    size_t keep_bytes = 0;
    size_t hold_bytes = 0;               // at most, for members that lack entries
    size_t absent_bytes = 0;             // of that, for members that are gone
    uint64_t hold_entries = UINT64_MAX;  // at most
    size_t step_bytes = 1 << 20;         // the log is cut by at least so much
    size_t flush_bytes = 0;
    std::chrono::nanoseconds flush_interval{0};
  };

  // `log` is what there is at start; entries up to `persisted` need no replay.
  LogBudget(const Options& options, const wal::Recovered& log, raft::Index persisted,
            Clock::Duration now);

  // The log grew to `last` by `bytes` (also when that replaced some entries: the estimate errs
  // towards keeping less than a whole step).
  void Appended(raft::Index last, size_t bytes);
  // Entries up to `index` were handed to the state machine.
  void Applied(raft::Index index, size_t bytes);
  // What the state machine has computed for, since the start.
  void Spent(Clock::Duration applying) { spent_ = applying; }

  bool ShouldFlush(Clock::Duration now) const;
  void FlushBegan(Clock::Duration now);
  // A leader's view of the members (RaftStatus), to be told at every tick; empty: it leads no more.
  // What one of them lacks is kept, up to hold_bytes, so that it need not fetch a snapshot, or
  // finds the log behind the one that it fetched. A member that is gone gets absent_bytes, until
  // the log no longer reaches it.
  void Follow(const std::vector<raft::ProgressStatus>& members, Clock::Duration now);
  // Keeps the entries after `after` for a reader outside the group, as for a member that lacks
  // them. The reader is forgotten after kGoneAfter, with nullopt, or to make room for a newer one.
  void Keep(uint64_t reader, std::optional<raft::Index> after, Clock::Duration now);
  // False: the disk fills up, and nothing is kept for others beyond keep_bytes.
  void SetRoom(bool room) { room_ = room; }
  // From kFull on, flushes come soon. In the reserve, only entries that somebody lacks are kept.
  void SetDiskLevel(DiskLevel level) { disk_level_ = level; }
  // The bytes of the entries that no flush has covered. It may be a step too high.
  uint64_t UnflushedBytes() const;
  // The state machine restarts from `persisted`. Returns up to where the log may be cut now; 0:
  // nothing new.
  raft::Index CutAfterFlush(raft::Index persisted);
  // The same when other things have changed since the last flush.
  raft::Index Cut();

 private:
  // Where the log stood when its size passed a multiple of a step.
  struct Point {
    raft::Index index;
    uint64_t bytes;
  };

  struct Reader {
    raft::Index after;
    Clock::Duration heard;
  };

  bool MayCut(const Point& point) const;

  const Options options_;
  uint64_t appended_ = 0;
  raft::Index last_ = 0;
  std::deque<Point> points_;
  raft::Index applied_;
  raft::Index persisted_;
  raft::Index flush_began_at_;
  size_t unflushed_bytes_ = 0;
  Clock::Duration spent_{0};
  Clock::Duration spent_at_flush_{0};
  Clock::Duration last_flush_;
  raft::Index cut_;

  static constexpr raft::Index kNothing = std::numeric_limits<raft::Index>::max();
  raft::Index held_behind_ = kNothing;
  raft::Index absent_behind_ = kNothing;           // the same for members that are gone
  std::map<raft::NodeId, Clock::Duration> heard_;  // of the members, and when last
  std::map<uint64_t, Reader> readers_;
  bool room_ = true;
  DiskLevel disk_level_ = DiskLevel::kRoom;
  uint64_t cut_bytes_ = 0;  // of the newest point that was cut
};

}  // namespace kdb::raftnode
