#include "pkg/ctl/upgrade/upgrade_view.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <nlohmann/json.hpp>

#include "absl/strings/ascii.h"
#include "pkg/ctl/printable.h"
#include "pkg/shard/group_state.h"

namespace kdb::ctl {
namespace {

using metapb::UpgradeStatus;

using Listing = absl::StatusOr<metapb::ListMovesReply>;

// A leader that lacks the call has also answered: it is far below the floor.
bool LeaderAnswered(const Listing& listing) {
  return listing.ok() || absl::IsUnimplemented(listing.status());
}

// Only the leader can tell, because another server may not have applied the raise yet. Under a
// leader of this release, a group's report may be just as stale.
bool LacksFloor(const Listing& listing) {
  if (!listing.ok()) return LeaderAnswered(listing);
  if (!shard::Supports(0, listing->catalog().apply_level(), shard::kFloor)) return true;
  if (shard::IsFinalized(listing->upgrade().target_level())) return false;
  return std::ranges::any_of(listing->groups(), [](const metapb::GroupUsage& usage) {
    return usage.apply_level() != 0 &&
           !shard::Supports(usage.gid(), usage.apply_level(), shard::kFloor);
  });
}

// A group is ahead of meta after a recovery from a stale catalog.
bool HasFinalizedGroup(const metapb::ListMovesReply& listing) {
  return std::ranges::any_of(listing.groups(), [](const metapb::GroupUsage& usage) {
    return shard::Supports(usage.gid(), usage.apply_level(), shard::kFinalized);
  });
}

void AddGroupVersions(const metapb::ListMovesReply& listing, UpgradeView& view) {
  for (const catalog::Group& group : listing.catalog().groups()) {
    if (!shard::HasJoined(group)) continue;
    uint32_t version = 0;
    for (const metapb::GroupUsage& usage : listing.groups()) {
      if (usage.gid() == group.gid()) version = usage.apply_level();
    }
    if (version != 0 && (view.feature_version == 0 || version < view.feature_version)) {
      view.feature_version = version;
    }
    if (view.finalized() && version < view.target.groups) view.late_groups.push_back(group.gid());
  }
  if (view.late_groups.empty()) return;
  view.status.set_text(
      fmt::format("{} {} not reported feature version {} yet", GroupsText(view.late_groups),
                  view.late_groups.size() == 1 ? "has" : "have", view.target.groups));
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

std::string UpgradeHeadline(const UpgradeView& view) {
  const char* state = view.finalized() ? "finalized" : "not finalized";
  if (view.is_to_floor()) {
    return fmt::format(
        "upgrade: the earlier upgrade to {} is {}{}\n", view.target.release, state,
        view.feature_version == 0 ? "" : fmt::format(", feature version {}", view.feature_version));
  }
  return fmt::format("upgrade: {}, feature version {}; a rollback to {} is {}\n", state,
                     view.feature_version, shard::kFloor.release,
                     view.rollback_possible ? "possible" : "not possible");
}

}  // namespace

UpgradeView UpgradeViewOf(const catalog::Catalog& catalog, const Listing& listing) {
  return UpgradeViewOf(catalog, listing, LacksFloor(listing) ? shard::kFloor : shard::kFinalized);
}

UpgradeView UpgradeViewOf(const catalog::Catalog& catalog, const Listing& listing,
                          const shard::FeatureVersions& target) {
  UpgradeView view;
  view.target = target;
  const uint32_t version = (listing.ok() ? listing->catalog() : catalog).apply_level();
  if (shard::Supports(0, version, target)) {
    view.status.set_state(UpgradeStatus::FINALIZED);
  } else if (listing.ok() && shard::Supports(0, listing->upgrade().target_level(), target)) {
    view.status = listing->upgrade();
  } else if (LeaderAnswered(listing)) {
    view.old_leader = true;
    view.status.set_state(UpgradeStatus::OLD_SERVER);
    view.status.set_text("meta's leader runs an older release");
  } else {
    view.status.set_state(UpgradeStatus::SERVER_DOWN);
    view.status.set_text("meta's leader gave no answer");
    view.unknown = true;
  }
  view.rollback_possible = !view.unknown && !shard::IsFinalized(version) &&
                           !(listing.ok() && HasFinalizedGroup(*listing));
  const absl::Status floor = shard::CheckFloor(0, version);
  if (floor.ok()) {
    view.feature_version = shard::ReleaseAtMeta(version).groups;
  } else if (!view.unknown) {
    view.floor_step = std::string(floor.message());
  }
  if (listing.ok()) AddGroupVersions(*listing, view);
  return view;
}

void NoteNoNewMember(UpgradeView& view) {
  if (view.old_leader || view.unknown) view.begun = view.rollback_possible = false;
}

// A group that has not reported at all may just be down, long after the upgrade.
bool IsUnderWay(const UpgradeView& view) {
  if (view.finalized()) return view.feature_version < view.target.groups;
  return view.begun || view.is_to_floor();
}

std::string UpgradeText(const UpgradeView& view) {
  if (view.unknown) return fmt::format("upgrade: unknown, because {}\n", view.status.text());
  if (!view.begun && !view.is_to_floor()) {
    return fmt::format(
        "upgrade: not started, feature version {}; the servers run an older release than kdbctl\n",
        view.feature_version);
  }
  std::string text = UpgradeHeadline(view);
  if (!view.finalized()) text += NextUpgradeStep(view.status) + "\n";
  if (!view.late_groups.empty()) text += view.status.text() + "\n";
  if (!view.floor_step.empty()) text += view.floor_step + "\n";
  return text;
}

nlohmann::json UpgradeJson(const UpgradeView& view) {
  const std::string state = absl::AsciiStrToLower(UpgradeStatus::State_Name(view.status.state()));
  std::string text = Printable(view.status.text());
  if (!view.floor_step.empty()) text += "; " + view.floor_step;
  return {{"rollback_to", view.rollback_possible ? shard::kFloor.release : ""},
          {"finalized", view.finalized()},
          {"rollback_possible", view.rollback_possible},
          {"feature_version", view.feature_version},
          {"waits_for", view.finalized() ? "" : state},
          {"text", text},
          {"left_seconds", DelayLeft(view.status).count()}};
}

}  // namespace kdb::ctl
