// The archiver's part in a demotion. It tells meta that the archive runs and has a backup, and when
// a final recovery point is stored. It demotes the cluster when a promoted standby has left a
// fence.
#pragma once

#include <atomic>
#include <chrono>
#include <set>
#include <string>

#include "pkg/backup/repository.h"
#include "pkg/backup/take/archiver.h"
#include "pkg/base/clock.h"
#include "pkg/obs/log.h"

namespace kdb::backup {

// One thread repeats Step. It is not that of the uploads, so that they never wait for meta.
class DemotionWatch {
 public:
  // It reports and looks for fences after each upload, but at least this often.
  static constexpr std::chrono::seconds kLookEvery{10};

  // All outlive the watch.
  struct Parts {
    Servers& servers;
    Repository& repository;
    Archiver& archiver;
    const Clock& clock;
    obs::Logger logger;
  };
  explicit DemotionWatch(Parts parts) : parts_(std::move(parts)) {}

  // Archiver::Upload has returned, perhaps with nothing to upload. Thread-safe.
  void NoteUpload(bool succeeded);
  // Several times a second. It warns of failures, and tries again later.
  void Step();

 private:
  absl::Status NoteFinal(const catalog::Demotion& demotion);
  absl::Status FollowFences(const catalog::Catalog& catalog);
  void Warn(const char* step, const absl::Status& status, Clock::Duration& quiet_until);

  const Parts parts_;
  std::atomic<bool> uploads_work_ = false;
  std::atomic<bool> has_uploaded_ = false;  // since the last look

  bool was_restorable_ = false;
  Clock::Duration next_look_{0};
  Clock::Duration next_note_{0};
  Clock::Duration notes_quiet_until_{0};
  Clock::Duration reports_quiet_until_{0};
  Clock::Duration fences_quiet_until_{0};
  std::set<std::string> ignored_;  // the log has said why these fences have no effect
};

}  // namespace kdb::backup
