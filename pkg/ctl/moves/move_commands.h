// The commands that move slots between groups: shard move, rebalance, balance, moves and moves
// cancel. Also rounds, which shows what several groups cost.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "pkg/ctl/cluster.h"
#include "pkg/ctl/moves/move_progress.h"
#include "pkg/ctl/moves/rebalance_plan.h"
#include "pkg/ctl/terminal.h"

namespace kdb::ctl {

struct MoveArgs {
  bool no_wait = false;
  bool dry_run = false;
  bool pin = false;
  bool only_databases = false;
  bool yes = false;                                     // retire groups without asking
  std::optional<std::chrono::milliseconds> limit = {};  // of the wait; none: until the moves end
};

// Errors are meta's (proto/meta.proto), and those that end a wait:
//   ABORTED            somebody cancelled the moves, or replaced them
//   CANCELLED          Ctrl-C; the moves go on
//   DEADLINE_EXCEEDED  `limit` has passed; the moves go on
//   UNAVAILABLE        meta has not answered for two minutes; the moves go on
class MoveCommands {
 public:
  MoveCommands(const ClusterOptions& options, const MoveArgs& args, Terminal& terminal);

  // `slots` is a list such as "1,5,9-20".
  absl::Status Move(uint64_t gid, const std::string& slots);
  // `gids` is ascending and distinct; empty means all joined groups that are not leaving.
  absl::Status Rebalance(const std::vector<uint64_t>& gids);
  absl::Status List();
  // Prints the key patterns of the commands that crossed groups.
  absl::Status ListRounds();
  // Plan 0 means all plans.
  absl::Status Cancel(uint64_t plan);
  absl::Status Unpin(const std::string& slots);
  absl::Status SwitchBalance(bool on);
  absl::Status ShowBalance();

 private:
  using Judge = absl::FunctionRef<Progress(const metapb::ListMovesReply&)>;

  // Also learns all meta servers, so that a wait outlives the one that the user named.
  absl::StatusOr<catalog::Catalog> ReadCatalog();
  absl::Status ConfirmRetirement(const RebalancePlan& plan);
  // Plans as if the pins were set already.
  absl::StatusOr<RebalancePlan> PlanOnlyDatabases(const std::vector<uint64_t>& gids);
  absl::Status LogPins(const shard::PinChange& pins);
  absl::Status PrintDryRun(RebalancePlan plan);
  void WarnOfSplit(bool database0_pinned = false);
  absl::Status CheckNotInterrupted();
  // `version` is that of the catalog before the call that starts the moves; `slots` is their size.
  absl::Status Wait(uint64_t version, size_t slots, Judge judge);
  bool json() const { return options_.output == Output::kJson; }

  const ClusterOptions options_;
  const MoveArgs args_;
  Terminal& terminal_;
  rpc::MetaClient meta_;
};

}  // namespace kdb::ctl
