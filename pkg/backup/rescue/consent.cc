#include "pkg/backup/rescue/consent.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "pkg/rescue/report.h"
#include "pkg/shard/rescues.h"

namespace kdb::backup {

std::set<uint64_t> GroupsWithAcceptedLoss(const RescueOptions& options) {
  std::set<uint64_t> gids;
  for (const auto& [gid, time_ms] : options.whole_until_ms) gids.insert(gid);
  for (const auto& [gid, entry] : options.log_until) gids.insert(gid);
  return gids;
}

absl::Status CheckCopyIsAccepted(uint64_t gid, const catalog::Copy& copy,
                                 const RescueOptions& options) {
  const auto refusal = [gid](const std::string& has, const std::string& accepted) {
    return absl::FailedPreconditionError(fmt::format(
        "the best copy of group {} has all writes only until {}, but --whole-until asks for {}: "
        "bring back the member that has them",
        gid, has, accepted));
  };
  if (const auto entry = options.log_until.find(gid); entry != options.log_until.end()) {
    if (std::pair(copy.term(), copy.index()) >= entry->second) return absl::OkStatus();
    return refusal(fmt::format("entry {}/{}", copy.term(), copy.index()),
                   fmt::format("{}/{}", entry->second.first, entry->second.second));
  }
  const auto time = options.whole_until_ms.find(gid);
  if (time == options.whole_until_ms.end() || copy.time_ms() >= time->second)
    return absl::OkStatus();
  return refusal(rescue::FormatTime(copy.time_ms()), rescue::FormatTime(time->second));
}

absl::Status CheckStandIns(const catalog::Rescue& rescue, const Supply& supply,
                           const RescueOptions& options) {
  for (const catalog::RescuedSlots& part : supply.parts) {
    const catalog::LostGroup* lost = shard::FindLost(rescue, part.from());
    const auto accepted = options.whole_until_ms.find(part.from());
    if (lost == nullptr || accepted == options.whole_until_ms.end()) continue;
    const bool stands_in = part.source() == catalog::RescuedSlots::STORE
                               ? lost->copy().kind() != catalog::Copy::STORE
                               : supply.StandInFor(part) != 0;
    if (!stands_in || part.time_ms() >= accepted->second) continue;
    const std::vector<shard::Slot> slots(part.slots().begin(), part.slots().end());
    return absl::FailedPreconditionError(fmt::format(
        "slots {} of group {} have all writes only until {}, but --whole-until asks for {}: bring "
        "back a member that has them, or accept the larger loss by leaving the option out",
        shard::FormatSlots(slots), part.from(), rescue::FormatTime(part.time_ms()),
        rescue::FormatTime(accepted->second)));
  }
  return absl::OkStatus();
}

absl::Status CheckEmptySlots(std::span<const catalog::RescuedSlots> parts,
                             const RescueOptions& options) {
  std::vector<shard::Slot> slots;
  for (const catalog::RescuedSlots& part : parts) {
    if (part.source() != catalog::RescuedSlots::EMPTY) continue;
    slots.insert(slots.end(), part.slots().begin(), part.slots().end());
  }
  if (slots.empty() || options.accept_empty) return absl::OkStatus();
  std::ranges::sort(slots);
  return absl::FailedPreconditionError(
      fmt::format("no copy has slots {}: start a member that has them, name its directory with "
                  "--from, or give a --store that has them. --empty gives up their keys",
                  shard::FormatSlots(slots)));
}

}  // namespace kdb::backup
