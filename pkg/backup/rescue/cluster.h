// The calls that a rescue needs beyond those of a backup: gRPC in kdb-backup, direct calls in
// tests and the simulation.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/backup/restore/import_target.h"
#include "pkg/backup/servers.h"
#include "pkg/wire/loan.h"
#include "proto/rescue.pb.h"

namespace kdb::backup {

// Not thread-safe. Calls block for a bounded time; proto/rescue.proto has their meaning and their
// errors. Any may also end with UNAVAILABLE or DEADLINE_EXCEEDED. Ops go to the groups of the last
// catalog that Survey or Step returned.
class RescueCluster : public ImportTarget {
 public:
  virtual absl::StatusOr<rescuepb::SurveyReply> Survey() = 0;
  virtual absl::StatusOr<rescuepb::StepReply> Step(const catalog::RescueStep& step) = 0;
  // As Meta.Join.
  virtual absl::Status Join(uint64_t gid, const std::vector<std::string>& addresses) = 0;

  // These return one reply for each call.
  virtual Servers::Replies<rescuepb::ServerState> Inspect(
      const std::vector<std::string>& addresses) = 0;
  virtual Servers::Replies<rescuepb::ServerState> Fence(
      const Servers::Calls<rescuepb::FenceRequest>& calls) = 0;

  // Sends a kAsk or a kReturn to the group's leader, and returns the encoded wire::LoanAnswer.
  virtual absl::StatusOr<std::string> SendLoanOp(uint64_t gid, const wire::LoanOp& op) = 0;
};

}  // namespace kdb::backup
