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

// A group is ahead of meta after a recovery from a stale catalog.
shard::FeatureVersions ReleaseOfGroups(const metapb::ListMovesReply& listing) {
  uint32_t version = 0;
  for (const metapb::GroupUsage& usage : listing.groups()) {
    version = std::max(version, usage.apply_level());
  }
  return shard::ReleaseAtGroups(version);
}

void AddGroupVersions(const metapb::ListMovesReply& listing, UpgradeView& view) {
  for (const catalog::Group& group : listing.catalog().groups()) {
    if (!shard::HasJoined(group)) continue;
    uint32_t version = 0;
    for (const metapb::GroupUsage& usage : listing.groups()) {
      if (usage.gid() == group.gid()) version = usage.apply_level();
    }
    if (version != 0) view.feature_version = std::min(view.feature_version, version);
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

// A leader of 0.9.0 may still finalize its own upgrade, which ends the way back to 0.8.0.
std::string OldLeaderText(const absl::StatusOr<metapb::ListMovesReply>& listing) {
  std::string text = "meta's leader runs an older release";
  if (!listing.ok() || listing->upgrade().state() != UpgradeStatus::DELAY) return text;
  return fmt::format("{}, and finalizes the upgrade to {} in {}", text,
                     shard::ReleaseOfTarget(listing->upgrade().target_level()).release,
                     TimeText(DelayLeft(listing->upgrade())));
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
  const shard::FeatureVersions allowed =
      shard::ReleaseAtMeta((listing.ok() ? listing->catalog() : catalog).apply_level());
  if (shard::IsFinalized(allowed.meta)) {
    view.status.set_state(UpgradeStatus::FINALIZED);
  } else if (listing.ok() && shard::IsFinalized(listing->upgrade().target_level())) {
    view.status = listing->upgrade();
  } else if (listing.ok() || absl::IsUnimplemented(listing.status())) {
    view.old_leader = true;
    view.status.set_state(UpgradeStatus::OLD_SERVER);
    view.status.set_text(OldLeaderText(listing));
    if (listing.ok()) view.status.set_left_ms(listing->upgrade().left_ms());
  } else {
    view.status.set_state(UpgradeStatus::SERVER_DOWN);
    view.status.set_text("meta's leader gave no answer");
    view.unknown = true;
  }
  const shard::FeatureVersions data =
      listing.ok() ? shard::Newer(allowed, ReleaseOfGroups(*listing)) : allowed;
  view.rollback_possible = !shard::IsFinalized(data.meta) && !view.unknown;
  view.rollback_release = (shard::IsFinalized(data.meta) ? shard::kPreviousRelease : data).release;
  view.feature_version = allowed.groups;
  if (listing.ok()) AddGroupVersions(*listing, view);
  return view;
}

void NoteNoNewMember(UpgradeView& view) {
  if (view.old_leader || view.unknown) view.begun = view.rollback_possible = false;
}

// A group that has not reported at all may just be down, long after the upgrade.
bool IsUnderWay(const UpgradeView& view) {
  return view.finalized() ? view.feature_version < shard::kFinalized.groups
                          : view.begun || view.status.left_ms() != 0;
}

std::string UpgradeText(const UpgradeView& view) {
  if (view.unknown) return fmt::format("upgrade: unknown, because {}\n", view.status.text());
  if (!view.begun) {
    return fmt::format(
        "upgrade: not started, feature version {}; the servers run an older release than "
        "kdbctl\n{}",
        view.feature_version, view.status.left_ms() == 0 ? "" : view.status.text() + "\n");
  }
  std::string text =
      fmt::format("upgrade: {}, feature version {}; a rollback to {} is {}\n",
                  view.finalized() ? "finalized" : "not finalized", view.feature_version,
                  view.rollback_release, view.rollback_possible ? "possible" : "not possible");
  if (!view.finalized()) text += NextUpgradeStep(view.status) + "\n";
  if (!view.late_groups.empty()) text += view.status.text() + "\n";
  return text;
}

nlohmann::json UpgradeJson(const UpgradeView& view) {
  const std::string state = absl::AsciiStrToLower(UpgradeStatus::State_Name(view.status.state()));
  return {{"rollback_to", view.rollback_possible ? view.rollback_release : ""},
          {"finalized", view.finalized()},
          {"rollback_possible", view.rollback_possible},
          {"feature_version", view.feature_version},
          {"waits_for", view.finalized() ? "" : state},
          {"text", Printable(view.status.text())},
          {"left_seconds", DelayLeft(view.status).count()}};
}

}  // namespace kdb::ctl
