// Follows a primary's archive for a standby, and carries out the promotion that the standby's
// catalog asks for.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "pkg/backup/standby/archive_follower.h"
#include "pkg/backup/standby/mirror.h"
#include "pkg/base/mutex.h"
#include "proto/meta.pb.h"

namespace kdb::backup {

// Not thread-safe, except for progress().
class Replayer {
 public:
  // A new point is usually due within seconds. A wait of this length is reported as a problem.
  static constexpr std::chrono::seconds kUsualWait{60};
  // A forced promotion gives newer points up once an error that may pass has lasted this long.
  static constexpr std::chrono::seconds kForcedPatience{20};
  // A try that has met damage may have downloaded all data, so the next one waits this long.
  static constexpr std::chrono::minutes kPauseAfterDamage{5};

  // All outlive the replayer.
  struct Parts {
    Repository& repository;  // has the primary's archive
    Repository& fences;      // the primary's archiver looks for fences there
    StandbyCluster& cluster;
    StandbyVolume& volume;
    const Clock& clock;
    int threads = 1;
  };
  Replayer(const Parts& parts, ReplayOptions replay);

  enum class Outcome : uint8_t {
    kAdvanced,  // the next step may have work at once
    kWaits,     // for a new point, or because of a problem
    kPromoted,
  };
  // Takes at most one recovery point. An error becomes the problem of progress().
  Outcome Step();
  metapb::StandbyProgress progress() const;

 private:
  absl::StatusOr<Outcome> TakeStep();
  absl::Status Sync();
  absl::Status Advance(bool allow_stale);
  // Whether the tries of kForcedPatience have all met errors that may pass.
  bool StoreStaysAway() const;
  absl::Status AdoptNextPoint(bool allow_stale);
  absl::StatusOr<bool> MayPromote(const catalog::Standby& role, const absl::Status& advanced);
  absl::Status FixPoint(const catalog::Standby& role);
  absl::Status Promote(const catalog::Standby& role);
  // Returns whether the problem has changed.
  bool NoteProblem(absl::string_view problem);
  void NotePoint(int64_t time_ms);
  void NoteActivity(std::string activity);

  const Parts parts_;
  ReplayOptions replay_;
  ArchiveFollower follower_{parts_.repository, parts_.clock};
  Mirror mirror_;
  const Clock::Duration started_at_ = parts_.clock.Monotonic();
  const bool found_unsent_changes_ = mirror_.HasUnsentChanges();
  Clock::Duration advanced_at_ = started_at_;
  Clock::Duration tried_at_ = started_at_;       // the last try ended then
  Clock::Duration failing_since_ = started_at_;  // the first try of this outage ended then
  absl::Status last_try_;                        // AdoptNextPoint returned it
  int64_t requested_ms_ = 0;  // when this run first saw the request for promotion; 0: there is none

  mutable Mutex mu_;
  metapb::StandbyProgress progress_ ABSL_GUARDED_BY(mu_);
};

}  // namespace kdb::backup
