// The commands `kdbctl demote` and `kdbctl promote` (docs/standby.md).
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "pkg/ctl/cluster.h"
#include "pkg/ctl/terminal.h"

namespace kdb::ctl {

struct RoleArgs {
  bool yes = false;                                // no question at a terminal
  std::optional<std::chrono::seconds> limit = {};  // of the wait

  std::optional<std::string> successor = {};

  std::vector<std::string> successor_meta = {};
  tls::Policy successor_tls = {};
  bool accept_two_primaries = false;

  bool accept_data_loss = false;
  bool drill = false;
  bool allow_stale = false;
  uint64_t demotion = 0;  // a cancel also gives up this demotion of the primary
};

// Not thread-safe. Each call can be repeated. Errors, beside meta's refusals:
//   FAILED_PRECONDITION  not confirmed; nothing was changed
//   ABORTED              another command has taken the request back
//   DEADLINE_EXCEEDED    the limit has passed; the demotion or the request stays
//   CANCELLED            Ctrl-C, or the answer was no
class RoleCommands {
 public:
  // A new leader of meta needs up to 25 s to learn whether an archiver runs.
  static constexpr std::chrono::seconds kHearArchiver{35};

  RoleCommands(const ClusterOptions& options, RoleArgs args, Terminal& terminal);

  // Returns when the final recovery point is stored.
  absl::Status Demote();
  absl::Status UndoDemotion();
  // Returns when the cluster is promoted.
  absl::Status Promote();
  absl::Status CancelPromotion();

 private:
  // Returns what the wait is for, or nothing once it is over.
  using Check = absl::FunctionRef<absl::StatusOr<std::string>(const metapb::ListMovesReply&)>;

  // Returns the leader's catalog. Also learns all meta servers, so that a wait outlives one.
  absl::StatusOr<catalog::Catalog> ReadCatalog();
  absl::Status Confirm(std::string_view question);
  absl::Status ConfirmDemotion(const catalog::Catalog& catalog, const std::string& successor);
  absl::StatusOr<catalog::Catalog> LogDemotion(const std::string& successor);
  absl::Status Renounce(const catalog::Catalog& primary);
  absl::StatusOr<catalog::Catalog> RequestPromotion(const catalog::Catalog& catalog);
  // `stays` tells the user what remains if the wait ends early.
  absl::StatusOr<catalog::Catalog> Await(std::string_view stays, Check check);
  void Print(const catalog::Catalog& catalog, const std::string& text);

  const ClusterOptions options_;
  const RoleArgs args_;
  Terminal& terminal_;
  const SteadyTime began_ = terminal_.Now();
  rpc::MetaClient meta_;
};

}  // namespace kdb::ctl
