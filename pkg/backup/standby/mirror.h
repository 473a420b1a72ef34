// Holds one recovery point of the primary: in copies of its groups, and in the standby's slots.
#pragma once

#include <cstdint>
#include <optional>

#include "pkg/backup/standby/archive_follower.h"
#include "pkg/backup/standby/group_copy.h"
#include "pkg/backup/standby/portions.h"
#include "pkg/backup/standby/standby_cluster.h"
#include "pkg/backup/standby/volume.h"

namespace kdb::backup {

// FAILED_PRECONDITION: the primary is too old, too new, or of another architecture.
absl::Status CheckFollowable(const Point& point, const ReplayOptions& options);

// An error drops all that is not on the volume, so errors and crashes take the same way back. Every
// call can be repeated. Not thread-safe.
class Mirror {
 public:
  // All outlive the mirror.
  struct Parts {
    Repository& repository;
    StandbyCluster& cluster;
    StandbyVolume& volume;
    const Clock& clock;
    const ReplayOptions& replay;  // its directory is not used
    int threads = 1;              // that replay groups side by side; 1 starts none
  };
  explicit Mirror(const Parts& parts) : parts_(parts) {}

  // Returns the recorded point, or null before the first. It needs neither store nor standby.
  absl::StatusOr<const Point*> RecordedPoint();
  // Whether a point is recorded, and the standby has not acknowledged its changes yet.
  bool HasUnsentChanges() const;

  // Replays the copies up to the next point, compares them with it, and records it. It sends
  // nothing. Call it only after Sync has succeeded, or if all groups of the point are restored.
  absl::Status Adopt(const NextPoint& next);
  // Makes the standby's slots equal to the recorded point. It needs no store.
  absl::Status Sync();
  // Completes the point's cross-shard transactions, and has the standby serve it. It needs no
  // store.
  absl::Status Promote();

 private:
  absl::Status Close(const absl::Status& outcome);
  absl::Status OpenCopies();
  absl::Status ReplayCopies(const backuppb::StandbyState& state, const Point& point);
  absl::Status ReplayAndRecord(const NextPoint& next);
  absl::Status Restore(const Point& point, const GroupPoint& group, backuppb::StandbyCopy& copy);
  absl::Status FetchLog(const GroupPoint& group, backuppb::StandbyCopy& copy);
  absl::Status SendAndFill(Portions& portions);
  absl::Status CheckpointCopies();
  absl::Status SyncCopies();
  absl::Status SettleAndServe();
  Portions NewPortions();

  const Parts parts_;
  std::optional<Point> point_;  // that of the volume's state
  GroupCopies copies_;          // at that point; empty: they must be opened
  bool synced_ = false;
};

}  // namespace kdb::backup
