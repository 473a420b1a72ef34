// Takes marks: finds each group's leader, and asks all of them at once.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <string>

#include "pkg/backup/servers.h"
#include "pkg/backup/take/mark_clock.h"
#include "pkg/base/clock.h"
#include "proto/backup_format.pb.h"

namespace kdb::backup {

// Not thread-safe.
class Marker {
 public:
  // Both outlive the marker.
  Marker(Servers& servers, const Clock& clock) : servers_(servers), clock_(clock) {}

  // Holds no write, and leaves out the groups that are silent or abandoned. The mark has every
  // write of the others that was acknowledged before its time. Only final errors fail it.
  absl::StatusOr<backuppb::Mark> Take(const catalog::Catalog& catalog);
  // Holds the writes of the groups that the last Take reached, so that the mark is the state of one
  // moment. ABORTED: one of them did not answer within `hold`, or lost its leader.
  absl::StatusOr<backuppb::Mark> TakeExact(const std::string& cluster_id,
                                           std::chrono::milliseconds hold);

  // Empty if the last Take did not reach the group.
  std::string leader(uint64_t gid) const;
  bool reached_all() const { return errors_.empty(); }
  // How far kdb-backup's clock was ahead of the last mark's time.
  int64_t own_clock_ahead_ms() const { return own_clock_ahead_ms_; }
  // Adds why the last Take did not reach a group, if so.
  absl::Status Explain(const absl::Status& error) const;

 private:
  using Answers = std::map<uint64_t, backuppb::MarkReply>;

  absl::Status Ask(const Servers::Calls<backuppb::MarkRequest>& calls, Answers& answers);
  Servers::Calls<backuppb::MarkRequest> CallsToLeaders(const std::string& cluster_id) const;
  MarkClock::Readings ReadClocks() const;
  backuppb::Mark Join(const Answers& answers, MarkClock::Readings began);

  Servers& servers_;
  const Clock& clock_;
  MarkClock mark_clock_;
  int64_t own_clock_ahead_ms_ = 0;
  std::map<uint64_t, std::string> leaders_;
  std::map<uint64_t, absl::Status> errors_;  // by group
};

}  // namespace kdb::backup
