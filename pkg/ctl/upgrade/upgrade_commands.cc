#include "pkg/ctl/upgrade/upgrade_commands.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "pkg/base/damage.h"
#include "pkg/base/random.h"
#include "pkg/base/status.h"
#include "pkg/ctl/printable.h"

namespace kdb::ctl {
namespace {

constexpr std::chrono::milliseconds kUpgradePoll{250};
constexpr char kFinalizationUnknown[] = "the upgrade may be finalized; see kdbctl upgrade status";

absl::Status RefuseFinalization(const UpgradeView& view) {
  std::string advice = "Try again";
  if (view.old_leader) {
    advice = view.is_to_floor()
                 ? fmt::format("Upgrade all servers to {} first", view.target.release)
                 : "Upgrade all servers first";
  }
  if (view.status.state() == metapb::UpgradeStatus::OLD_PROXY) {
    advice = "Upgrade or stop that proxy first";
  }
  return absl::FailedPreconditionError(
      fmt::format("the upgrade is not finalized: {}. {}", Printable(view.status.text()), advice));
}

absl::Status CheckMayFinalize(const UpgradeView& view, bool confirmed) {
  if (view.old_leader) return RefuseFinalization(view);
  if (confirmed) return absl::OkStatus();
  return absl::FailedPreconditionError(
      fmt::format("finalizing rules out a rollback to {} for good; nothing was changed. If you "
                  "want that, repeat the command with --yes",
                  view.is_to_floor() ? fmt::format("a release before {}", shard::kFloor.release)
                                     : std::string(shard::kFloor.release)));
}

// Meta would answer UNAVAILABLE in these states, which its client cannot tell from a lost reply.
bool AwaitsProxyReports(const UpgradeView& view) {
  return view.status.state() == metapb::UpgradeStatus::CHECKING ||
         view.status.state() == metapb::UpgradeStatus::OLD_PROXY;
}

}  // namespace

UpgradeCommands::UpgradeCommands(const ClusterOptions& options, Terminal& terminal)
    : options_(options), terminal_(terminal), meta_(options.ForMeta(), Random(SystemSeed())) {}

absl::Status UpgradeCommands::Status() {
  KDB_ASSIGN_OR_RETURN(const catalog::Catalog catalog, ReadCatalog());
  const absl::StatusOr<metapb::ListMovesReply> listing = meta_.ListMoves(options_.timeout);
  UpgradeView view = UpgradeViewOf(catalog, listing);
  if (view.unknown) return WithContext(view.status.text(), listing.status());
  if (view.old_leader && !HasUpgradedMember(catalog, options_.tls)) NoteNoNewMember(view);
  Print(view);
  return absl::OkStatus();
}

absl::Status UpgradeCommands::Finalize(bool confirmed) {
  KDB_RETURN_IF_ERROR(ReadCatalog().status());
  // The target stays as the user has confirmed it, even if the cluster reaches the floor meanwhile.
  KDB_ASSIGN_OR_RETURN(const UpgradeView view, AskLeader(std::nullopt));
  absl::Status status = FinalizeMeta(view, confirmed);
  if (status.ok()) {
    status = WithContext("the upgrade is finalized, but the wait for the shard groups failed",
                         AwaitGroups(view.target));
  }
  if (!view.is_to_floor()) return status;
  return WithContext(fmt::format("the earlier upgrade to {}", view.target.release), status);
}

absl::StatusOr<catalog::Catalog> UpgradeCommands::ReadCatalog() {
  KDB_ASSIGN_OR_RETURN(const metapb::QueryReply reply, meta_.Query(options_.timeout));
  meta_.Learn(rpc::MetaServersOf(reply.catalog()), reply.catalog().cluster_id());
  return reply.catalog();
}

absl::StatusOr<UpgradeView> UpgradeCommands::AskLeader(
    const std::optional<shard::FeatureVersions>& target) {
  const absl::StatusOr<metapb::ListMovesReply> listing = meta_.ListMoves(options_.timeout);
  if (!listing.ok() && !absl::IsUnimplemented(listing.status())) return listing.status();
  return target ? UpgradeViewOf({}, listing, *target) : UpgradeViewOf({}, listing);
}

absl::Status UpgradeCommands::FinalizeMeta(UpgradeView view, bool confirmed) {
  const SteadyTime limit = terminal_.Now() + kPatience;
  bool announced = false;
  while (!view.finalized()) {
    KDB_RETURN_IF_ERROR(CheckMayFinalize(view, confirmed));
    if (!terminal_.Pause(kUpgradePoll)) {
      return absl::CancelledError("interrupted; see kdbctl upgrade status");
    }
    if (!AwaitsProxyReports(view)) {
      // The view may be seconds old, so meta judges old and silent servers again.
      absl::Status status = meta_.FinalizeUpgrade(options_.timeout, view.target);
      if (absl::IsFailedPrecondition(status)) return status;
      // A leader of the previous release also answers OK, so only the next view proves success.
      if ((!status.ok() && !absl::IsDeadlineExceeded(status)) || terminal_.Now() >= limit) {
        return WithContext(kFinalizationUnknown, status);
      }
    } else if (terminal_.Now() >= limit) {
      return RefuseFinalization(view);
    } else if (!std::exchange(announced, true)) {
      terminal_.PrintError(fmt::format("waiting up to {}: {}\n", TimeText(kPatience),
                                       Printable(view.status.text())));
    }
    absl::StatusOr<UpgradeView> next = AskLeader(view.target);
    if (!next.ok()) return WithContext(kFinalizationUnknown, next.status());
    view = *std::move(next);
  }
  return absl::OkStatus();
}

absl::Status UpgradeCommands::AwaitGroups(const shard::FeatureVersions& target) {
  const SteadyTime limit =
      terminal_.Now() + std::max<std::chrono::milliseconds>(kPatience, options_.timeout);
  do {
    KDB_ASSIGN_OR_RETURN(const UpgradeView view, AskLeader(target));
    if (view.finalized() && view.late_groups.empty()) {
      Print(view);
      return absl::OkStatus();
    }
    if (terminal_.Now() >= limit) {
      return absl::DeadlineExceededError(
          view.status.text() + ". Check with kdbctl status that all members are up and upgraded");
    }
  } while (terminal_.Pause(kUpgradePoll));
  return absl::CancelledError("interrupted");
}

void UpgradeCommands::Print(const UpgradeView& view) {
  terminal_.Print(options_.output == Output::kJson ? UpgradeJson(view).dump(2) + "\n"
                                                   : UpgradeText(view));
}

}  // namespace kdb::ctl
