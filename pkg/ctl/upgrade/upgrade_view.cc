#include "pkg/ctl/upgrade/upgrade_view.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <nlohmann/json.hpp>

#include "absl/strings/ascii.h"
#include "pkg/ctl/printable.h"
#include "pkg/shard/feature_versions.h"
#include "pkg/shard/group_state.h"

namespace kdb::ctl {
namespace {

using metapb::UpgradeStatus;

void AddGroupVersions(const metapb::ListMovesReply& listing, UpgradeView& view) {
  for (const catalog::Group& group : listing.catalog().groups()) {
    if (!shard::HasJoined(group)) continue;
    uint32_t version = 0;
    for (const metapb::GroupUsage& usage : listing.groups()) {
      if (usage.gid() == group.gid()) version = usage.apply_level();
    }
    if (version != 0) view.feature_version = std::min(view.feature_version, version);
    // A group is ahead of meta after a recovery from a stale catalog.
    if (version >= shard::kFinalized.groups) view.rollback_possible = false;
    if (view.finalized() && version < shard::kFinalized.groups) {
      view.late_groups.push_back(group.gid());
    }
  }
  if (view.late_groups.empty()) return;
  view.status.set_text(
      fmt::format("{} {} not reported feature version {} yet", GroupsText(view.late_groups),
                  view.late_groups.size() == 1 ? "has" : "have", shard::kFinalized.groups));
}

std::chrono::seconds DelayLeft(const UpgradeStatus& status) {
  return std::chrono::ceil<std::chrono::seconds>(std::chrono::milliseconds(status.left_ms()));
}

std::string NextUpgradeStep(const UpgradeStatus& status) {
  constexpr char kHint[] = "to finalize now, run kdbctl upgrade finalize";
  if (status.state() == UpgradeStatus::DELAY) {
    return fmt::format("finalization follows in {}; {}", TimeText(DelayLeft(status)), kHint);
  }
  if (status.state() == UpgradeStatus::MANUAL) return fmt::format("{}; {}", status.text(), kHint);
  return "finalization waits: " + Printable(status.text());
}

}  // namespace

UpgradeView UpgradeViewOf(const catalog::Catalog& catalog,
                          const absl::StatusOr<metapb::ListMovesReply>& listing) {
  UpgradeView view;
  if (shard::IsFinalized((listing.ok() ? listing->catalog() : catalog).apply_level())) {
    view.status.set_state(UpgradeStatus::FINALIZED);
  } else if (listing.ok() && listing->has_upgrade()) {
    view.status = listing->upgrade();
  } else if (listing.ok() || absl::IsUnimplemented(listing.status())) {
    view.old_leader = true;
    view.status.set_state(UpgradeStatus::OLD_SERVER);
    view.status.set_text("meta's leader runs an older release");
  } else {
    view.status.set_state(UpgradeStatus::SERVER_DOWN);
    view.status.set_text("meta's leader gave no answer");
    view.unknown = true;
  }
  view.rollback_possible = !view.finalized() && !view.unknown;
  view.feature_version = (view.finalized() ? shard::kFinalized : shard::kBeforeFinalization).groups;
  if (listing.ok()) AddGroupVersions(*listing, view);
  return view;
}

void NoteNoNewMember(UpgradeView& view) {
  if (view.old_leader || view.unknown) view.begun = view.rollback_possible = false;
}

// A group that has not reported at all may just be down, long after the upgrade.
bool IsUnderWay(const UpgradeView& view) {
  return view.finalized() ? view.feature_version < shard::kFinalized.groups : view.begun;
}

std::string UpgradeText(const UpgradeView& view) {
  if (view.unknown) return fmt::format("upgrade: unknown, because {}\n", view.status.text());
  if (!view.begun) {
    return fmt::format(
        "upgrade: not started, feature version {}; the servers run an older release than kdbctl\n",
        view.feature_version);
  }
  std::string text = fmt::format("upgrade: {}, feature version {}; a rollback to {} is {}\n",
                                 view.finalized() ? "finalized" : "not finalized",
                                 view.feature_version, shard::kBeforeFinalization.release,
                                 view.rollback_possible ? "possible" : "not possible");
  if (!view.finalized()) text += NextUpgradeStep(view.status) + "\n";
  if (!view.late_groups.empty()) text += view.status.text() + "\n";
  return text;
}

nlohmann::json UpgradeJson(const UpgradeView& view) {
  const std::string state = absl::AsciiStrToLower(UpgradeStatus::State_Name(view.status.state()));
  return {
      {"finalized", view.finalized()},           {"rollback_possible", view.rollback_possible},
      {"feature_version", view.feature_version}, {"waits_for", view.finalized() ? "" : state},
      {"text", Printable(view.status.text())},   {"left_seconds", DelayLeft(view.status).count()}};
}

}  // namespace kdb::ctl
