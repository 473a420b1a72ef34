#include "pkg/meta/balance/reported_weights.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <vector>

#include "pkg/meta/group_reports.h"
#include "pkg/shard/database.h"

namespace kdb::meta {
namespace {

balance::Weight WeightFrom(const metapb::Weight& weight) {
  return {.bytes = static_cast<double>(weight.bytes()),
          .load = static_cast<double>(weight.load_us()),
          .keys = static_cast<double>(weight.keys())};
}

std::map<uint64_t, std::vector<shard::Slot>> SlotsByOwner(const shard::SlotGroups& owners) {
  std::map<uint64_t, std::vector<shard::Slot>> slots;
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    if (owners[slot] != 0) slots[owners[slot]].push_back(slot);
  }
  return slots;
}

}  // namespace

ReportedWeights WeightsOf(const shard::SlotGroups& owners,
                          std::span<const metapb::GroupUsage> reports,
                          std::chrono::milliseconds settle) {
  ReportedWeights weights;
  for (const auto& [gid, slots] : SlotsByOwner(owners)) {
    const auto report = std::ranges::find(reports, gid, &metapb::GroupUsage::gid);
    if (report == reports.end() || !report->has_weight()) {
      weights.complete = false;
      weights.doubt = fmt::format(
          "group {} {}", gid,
          report == reports.end() ? "has not reported to meta's leader" : "reports no weights");
      break;
    }
    const metapb::GroupWeight& group = report->weight();
    const double light = std::max(1.0, static_cast<double>(group.slots()) - group.heavy_size());
    for (shard::Slot slot : slots) weights.slots[slot] = WeightFrom(group.rest()) * (1 / light);
    for (const metapb::SlotWeight& heavy : group.heavy()) {
      if (owners[heavy.slot()] == gid) weights.slots[heavy.slot()] = WeightFrom(heavy.weight());
    }
    if (std::chrono::milliseconds(report->age_ms()) > GroupReports::kFresh) {
      weights.doubt = fmt::format("group {} has not reported lately", gid);
    } else if (weights.doubt.empty() &&
               (group.slots() != slots.size() ||
                group.settled_ms() < static_cast<uint64_t>(settle.count()))) {
      weights.doubt = fmt::format("the slots or the leader of group {} changed in the last {} s",
                                  gid, settle / std::chrono::seconds(1));
    }
  }
  return weights;
}

bool MeasuredWithin(const shard::SlotGroups& owners, std::span<const metapb::GroupUsage> reports,
                    std::chrono::milliseconds age) {
  for (const auto& [gid, slots] : SlotsByOwner(owners)) {
    const auto report = std::ranges::find(reports, gid, &metapb::GroupUsage::gid);
    if (report == reports.end()) return false;
    if (!report->has_weight()) continue;
    if (std::chrono::milliseconds(report->age_ms()) > age ||
        report->weight().slots() != slots.size()) {
      return false;
    }
  }
  return true;
}

std::map<uint64_t, double> RoomByGroup(std::span<const metapb::GroupUsage> reports) {
  std::map<uint64_t, double> room;
  for (const metapb::GroupUsage& report : reports) {
    const double reserve =
        static_cast<double>(report.disk_bytes()) * (1 - report.disk_warn_percent() / 100.0);
    const double bytes = (static_cast<double>(report.disk_free_bytes()) - reserve) / 2;
    if (!report.no_room() && bytes > 0) room[report.gid()] = bytes;
  }
  return room;
}

uint32_t MainDatabaseOf(shard::Slot slot, const balance::Weight& measured,
                        std::span<const metapb::GroupUsage> reports) {
  for (const metapb::GroupUsage& report : reports) {
    for (const metapb::DatabaseWeight& database : report.weight().databases()) {
      if (database.database() != shard::DatabaseIn(slot)) continue;
      const balance::Weight own = WeightFrom(database.weight());
      if (2 * own.bytes > measured.bytes || 2 * own.load > measured.load) {
        return database.database();
      }
    }
  }
  return 0;
}

}  // namespace kdb::meta
