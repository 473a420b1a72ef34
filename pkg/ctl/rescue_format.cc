#include "pkg/ctl/rescue_format.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "pkg/ctl/printable.h"
#include "pkg/rescue/report.h"
#include "pkg/shard/rescues.h"
#include "pkg/shard/slot.h"

namespace kdb::ctl {
namespace {

uint64_t UnusedGroupId(const catalog::Catalog& catalog) {
  uint64_t highest = 0;
  for (const catalog::Group& group : catalog.groups()) highest = std::max(highest, group.gid());
  for (const uint64_t gid : catalog.retired()) highest = std::max(highest, gid);
  return highest + 1;
}

bool LacksTarget(const catalog::Catalog& catalog, uint64_t gid) {
  const catalog::LostGroup* lost = shard::FindLost(catalog.rescue(), gid);
  return lost == nullptr || lost->to() == 0 || shard::IsAbandoned(catalog, lost->to());
}

bool TakesSlotsFrom(const catalog::Rescue& rescue, catalog::RescuedSlots::Source source) {
  return std::ranges::count(rescue.parts(), source, &catalog::RescuedSlots::source) > 0;
}

bool NeedsStore(const catalog::Rescue& rescue) {
  return TakesSlotsFrom(rescue, catalog::RescuedSlots::STORE) ||
         std::ranges::any_of(rescue.groups(), [](const catalog::LostGroup& lost) {
           return lost.copy().kind() == catalog::Copy::STORE;
         });
}

nlohmann::json RescueTimeJson(int64_t time_ms) {
  return time_ms == 0 ? nlohmann::json() : nlohmann::json(rescue::FormatTime(time_ms));
}

nlohmann::json OneRescueJson(const catalog::Rescue& rescue) {
  nlohmann::json groups = nlohmann::json::array(), parts = nlohmann::json::array();
  for (const catalog::LostGroup& lost : rescue.groups()) {
    groups.push_back({{"gid", lost.gid()}, {"to", lost.to()}, {"copy", nullptr}});
    if (lost.has_copy()) groups.back()["copy"] = rescue::Describe(lost.copy());
  }
  for (const catalog::RescuedSlots& part : rescue.parts()) {
    parts.push_back({{"source", catalog::RescuedSlots::Source_Name(part.source())},
                     {"from", part.from()},
                     {"to", part.to()},
                     {"slots", shard::FormatSlots({part.slots().begin(), part.slots().end()})},
                     {"whole_until", RescueTimeJson(part.time_ms())}});
  }
  return {{"groups", groups},
          {"parts", parts},
          {"whole_until", RescueTimeJson(rescue::WholeUntil(rescue))},
          {"completed_loans", rescue.completed_loans()},
          {"undecided_loans", rescue.undecided_loans()},
          {"ended", RescueTimeJson(rescue.ended_ms())}};
}

}  // namespace

std::vector<uint64_t> AbandonedGroups(const catalog::Catalog& catalog) {
  std::vector<uint64_t> gids;
  for (const catalog::Group& group : catalog.groups()) {
    if (group.state() == catalog::Group::ABANDONED) gids.push_back(group.gid());
  }
  return gids;
}

std::string RescueArguments(const catalog::Catalog& catalog) {
  const std::vector<uint64_t> gids = AbandonedGroups(catalog);
  std::string words = fmt::format("rescue {}", fmt::join(gids, ","));
  if (std::ranges::any_of(gids, [&](uint64_t gid) { return LacksTarget(catalog, gid); })) {
    words += fmt::format(" --to {}=HOST,HOST,HOST", UnusedGroupId(catalog));
  }
  if (NeedsStore(catalog.rescue())) words += " --store STORE";
  if (TakesSlotsFrom(catalog.rescue(), catalog::RescuedSlots::EMPTY)) words += " --empty";
  return words + " --accept-data-loss";
}

absl::Status CheckNotAbandoned(const catalog::Catalog& catalog, uint64_t gid) {
  if (!shard::IsAbandoned(catalog, gid)) return absl::OkStatus();
  return absl::FailedPreconditionError(fmt::format(
      "group {} is abandoned, and never serves again; kdbctl status shows its rescue", gid));
}

std::string RescueProgressText(const catalog::Catalog& catalog) {
  if (!catalog.has_rescue()) return "";
  std::string text;
  for (const catalog::LostGroup& lost : catalog.rescue().groups()) {
    text += fmt::format("group {} is ABANDONED: it never serves again, and {}\n", lost.gid(),
                        LacksTarget(catalog, lost.gid())
                            ? "its slots need a new group"
                            : fmt::format("its slots go to group {}", lost.to()));
  }
  return text + fmt::format("a rescue is under way, with {} left. If it has stopped: kdbctl {}\n",
                            Counted(shard::DisputedSlots(catalog).count(), "slot"),
                            RescueArguments(catalog));
}

std::string RescuesText(const catalog::Catalog& catalog) {
  if (catalog.rescues().empty()) return RescueProgressText(catalog);
  const catalog::Rescue& last = *catalog.rescues().rbegin();
  return fmt::format("{}the last rescue ended at {}:\n{}", RescueProgressText(catalog),
                     rescue::FormatTime(last.ended_ms()), rescue::FormatRescue(last));
}

nlohmann::json RescuesJson(const catalog::Catalog& catalog) {
  const auto& abandoned = catalog.abandoned();
  nlohmann::json json{{"abandoned", std::vector<uint64_t>(abandoned.begin(), abandoned.end())},
                      {"rescue", nullptr},
                      {"last_rescue", nullptr}};
  if (catalog.has_rescue()) {
    json["rescue"] = OneRescueJson(catalog.rescue());
    json["rescue"].update({{"slots_left", shard::DisputedSlots(catalog).count()},
                           {"resume", "kdbctl " + RescueArguments(catalog)}});
  }
  if (!catalog.rescues().empty()) json["last_rescue"] = OneRescueJson(*catalog.rescues().rbegin());
  return json;
}

}  // namespace kdb::ctl
