// Receives one primary's snapshot and writes, through broken connections and fail-overs.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "pkg/migrate/follow/primary.h"
#include "pkg/migrate/follow/psync.h"
#include "pkg/migrate/follow/source.h"
#include "pkg/migrate/follow/spool.h"

namespace kdb::migrate::follow {

// One thread at a time calls Resume, RequestSnapshot and Step. The other methods are thread-safe.
class Link : public Primary {
 public:
  Link(Runtime& runtime, const Access& access, const SourceState& primary,
       uint64_t max_spool_bytes);

  // Goes on from `oldest` without a snapshot. Parts of the target may have reached `newest`.
  absl::Status Resume(const Position& oldest, const Position& newest);
  // Step does this if necessary. PERMISSION_DENIED: the source refuses PSYNC.
  absl::Status RequestSnapshot();
  // Receives the whole snapshot, or spools some writes.
  absl::StatusOr<Millis> Step();

  uint64_t snapshot_bytes() const { return snapshot_bytes_; }
  uint64_t snapshot_total() const { return snapshot_total_; }  // or 0
  // The next two methods need this to be true.
  bool is_streaming() const { return is_streaming_; }
  std::unique_ptr<File> TakeSnapshot() { return std::move(snapshot_); }
  // Returns the position of the first byte in the spool.
  const Position& start() const { return start_; }

  Spool& spool() { return spool_; }
  // The highest offset that the source is known to have reached.
  int64_t written() const { return std::max<int64_t>(reported_, received_); }
  int64_t applied() const { return applied_; }
  void set_applied(int64_t offset) { applied_ = offset; }

  const SourceState& first_state() const { return first_; }
  // Asks the primary through `peer`, and waits through a fail-over. DATA_LOSS: its slots have
  // changed.
  absl::StatusOr<SourceState> AwaitState(Peer& peer) const;

 private:
  absl::Status RequireUnchanged(const SourceState& state, Peer& peer) const;
  absl::Status FetchSnapshot();
  absl::Status Reconnect(const Position& newest);
  absl::Status Pump();
  void Adopt(const std::string& address);

  Runtime& runtime_;
  const Access& access_;
  const SourceState first_;
  Spool spool_;
  std::unique_ptr<File> snapshot_;
  Position start_;

  // Only for the receiving thread.
  std::unique_ptr<Psync> psync_;
  Peer watcher_;
  std::vector<std::string> relatives_;
  int64_t newest_in_target_ = 0;  // an earlier run may have come further than this one
  int snapshots_ = 0;
  SteadyTime next_look_;

  std::atomic<bool> is_streaming_ = false;
  std::atomic<uint64_t> snapshot_bytes_ = 0;
  std::atomic<uint64_t> snapshot_total_ = 0;
  std::atomic<int64_t> reported_ = 0;
  std::atomic<int64_t> received_ = 0;
  std::atomic<int64_t> applied_ = 0;
};

// In the order of Mark::positions.
using Links = std::deque<Link>;

}  // namespace kdb::migrate::follow
