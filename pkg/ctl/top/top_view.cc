#include "pkg/ctl/top/top_view.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>
#include <optional>
#include <utility>
#include <vector>

#include "pkg/base/size_text.h"
#include "pkg/ctl/kv_commands.h"
#include "pkg/ctl/moves/rebalance_plan.h"
#include "pkg/ctl/printable.h"
#include "pkg/shard/database.h"

namespace kdb::ctl {
namespace {

constexpr uint64_t kOldReportMs = 5000;
constexpr uint64_t kYoungLoadMs = 10'000;
// Shares of load are taken of at least this, so that a health check does not outrank a large slot.
constexpr uint64_t kLeastRankedLoadUs = 10'000;

// An empty figure is not known.
struct TopFigures {
  std::optional<uint64_t> keys, bytes, load_us;

  TopFigures& Add(const metapb::Weight& weight) {
    keys = keys.value_or(0) + weight.keys();
    bytes = bytes.value_or(0) + weight.bytes();
    load_us = load_us.value_or(0) + weight.load_us();
    return *this;
  }
};

struct TopPage {
  struct Group {
    uint64_t gid = 0;
    int64_t slots = 0;
    TopFigures figures;
    std::optional<uint64_t> age_ms, measured_ms;
  };
  struct Database {
    std::vector<uint64_t> gids;
    TopFigures figures;
  };
  struct Slot {
    uint32_t slot = 0;
    uint64_t gid = 0;
    uint32_t database = 0;
    TopFigures figures;
  };

  uint64_t OwnerOf(uint32_t slot) const { return slot < owners.size() ? owners[slot] : 0; }

  shard::SlotGroups owners = {};
  TopFigures total;
  std::vector<Group> groups;
  std::map<uint32_t, Database> databases;
  std::vector<Slot> slots;
  std::vector<metapb::HotKey> keys;
  std::vector<std::string> notes;
};

// Database 0 shares the slots of the others.
uint32_t HeavierDatabaseIn(const metapb::SlotWeight& slot, const metapb::GroupWeight& group) {
  for (const metapb::DatabaseWeight& part : group.databases()) {
    const bool has_most = 2 * part.weight().bytes() > slot.weight().bytes() ||
                          2 * part.weight().load_us() > slot.weight().load_us();
    if (has_most && part.database() * shard::kSlotsBetweenDatabases == slot.slot())
      return part.database();
  }
  return 0;
}

// Around a move, two reports may have the same slot. The catalog decides.
void AddTopDetails(uint64_t gid, const metapb::GroupWeight& weight, TopPage& page) {
  page.total.Add(weight.total());
  for (const metapb::DatabaseWeight& part : weight.databases()) {
    if (part.database() != 0 &&
        page.OwnerOf(part.database() * shard::kSlotsBetweenDatabases) != gid)
      continue;
    TopPage::Database& database = page.databases[part.database()];
    database.gids.push_back(gid);
    database.figures.Add(part.weight());
  }
  for (const metapb::SlotWeight& heavy : weight.heavy()) {
    if (page.OwnerOf(heavy.slot()) != gid) continue;
    page.slots.push_back(
        {heavy.slot(), gid, HeavierDatabaseIn(heavy, weight), TopFigures().Add(heavy.weight())});
  }
}

void AddTopGroup(uint64_t gid, const metapb::ListWeightsReply& reply, TopPage& page) {
  TopPage::Group& group = page.groups.emplace_back();
  group.gid = gid;
  group.slots = std::ranges::count(page.owners, gid);
  const auto note = [&](const std::string& text) {
    page.notes.push_back(fmt::format("group {} {}", gid, text));
  };
  const auto usage = std::find_if(reply.groups().begin(), reply.groups().end(),
                                  [gid](const auto& one) { return one.gid() == gid; });
  if (usage == reply.groups().end()) {
    if (group.slots > 0) note("has not reported: kdbctl status shows if it has a leader");
    return;
  }
  group.age_ms = usage->age_ms();
  if (usage->age_ms() > kOldReportMs) {
    note(fmt::format("last reported {} ago",
                     TimeText(std::chrono::seconds(usage->age_ms() / 1000))));
  }
  if (!usage->has_weight()) {
    group.figures = {usage->keys(), usage->bytes(), std::nullopt};
    return note("shows only totals: its leader could not measure the details");
  }
  group.figures.Add(usage->weight().total());
  group.measured_ms = usage->weight().measured_ms();
  if (group.measured_ms < kYoungLoadMs)
    note("has a new leader, so its load covers only a few seconds");
  AddTopDetails(gid, usage->weight(), page);
}

TopPage TopPageOf(const metapb::ListWeightsReply& reply, size_t rows) {
  TopPage page;
  page.owners = GroupsOfSlots(reply.catalog());
  for (const catalog::Group& group : reply.catalog().groups())
    AddTopGroup(group.gid(), reply, page);
  const uint64_t load_us = std::max(page.total.load_us.value_or(0), kLeastRankedLoadUs);
  const auto share = [](std::optional<uint64_t> part, std::optional<uint64_t> all) {
    return static_cast<double>(part.value_or(0)) / static_cast<double>(all.value_or(0) + 1);
  };
  std::ranges::sort(page.slots, {}, [&](const TopPage::Slot& row) {
    return std::pair(
        -std::max(share(row.figures.bytes, page.total.bytes), share(row.figures.load_us, load_us)),
        row.slot);
  });
  page.slots.resize(std::min(page.slots.size(), rows));
  page.keys.assign(reply.hot_keys().begin(), reply.hot_keys().end());
  page.keys.resize(std::min(page.keys.size(), rows));
  return page;
}

std::string TopCells(const TopFigures& figures) {
  const auto& [keys, bytes, load_us] = figures;
  return fmt::format("{:>12}{:>12}{:>10}", keys ? std::to_string(*keys) : "-",
                     bytes ? SizeText(*bytes) : "-",
                     load_us ? fmt::format("{:.2f} %", static_cast<double>(*load_us) / 1e4) : "-");
}

nlohmann::json NumberOrNull(std::optional<uint64_t> number) {
  return number ? nlohmann::json(*number) : nlohmann::json();
}

nlohmann::json WithTopFigures(const TopFigures& figures, nlohmann::json row) {
  row["keys"] = NumberOrNull(figures.keys);
  row["bytes"] = NumberOrNull(figures.bytes);
  row["load_us"] = NumberOrNull(figures.load_us);
  return row;
}

}  // namespace

std::string TopText(const metapb::ListWeightsReply& reply, size_t rows) {
  constexpr const char* kRow = "{:<8}{}  {}\n";
  constexpr const char* kSlotRow = "{:<8}{}  {:<7}{}\n";
  constexpr const char* kKeyRow = "{:>10}{:>10}{:>6}{:>7}  {}\n";
  const std::string titles = fmt::format("{:>12}{:>12}{:>10}", "KEYS", "SIZE", "LOAD");
  const TopPage page = TopPageOf(reply, rows);
  std::string text;
  for (const std::string& note : page.notes) text += note + "\n";
  text += fmt::format(kRow, "GROUP", titles, "SLOTS");
  for (const TopPage::Group& group : page.groups)
    text += fmt::format(kRow, group.gid, TopCells(group.figures), group.slots);
  if (!page.databases.empty()) text += "\n" + fmt::format(kRow, "DATABASE", titles, "GROUPS");
  for (const auto& [number, database] : page.databases) {
    text += fmt::format(kRow, number, TopCells(database.figures), fmt::join(database.gids, ","));
  }
  if (!page.slots.empty())
    text += "\n" + fmt::format(kSlotRow, "SLOT", titles, "GROUP", "DATABASE");
  for (const TopPage::Slot& slot : page.slots) {
    text += fmt::format(kSlotRow, slot.slot, TopCells(slot.figures), slot.gid, slot.database);
  }
  if (!page.keys.empty())
    text += "\n" + fmt::format(kKeyRow, "COMMANDS/S", "DATABASE", "SLOT", "GROUP", "HOT KEY");
  for (const metapb::HotKey& hot : page.keys) {
    text += fmt::format(kKeyRow, hot.commands_per_second(), hot.database(), hot.slot(),
                        page.OwnerOf(hot.slot()), Printable(hot.key()) + (hot.cut() ? "..." : ""));
  }
  return text;
}

std::string TopJson(const metapb::ListWeightsReply& reply, size_t rows) {
  const TopPage page = TopPageOf(reply, rows);
  nlohmann::json json = {{"notes", page.notes}};
  for (const char* list : {"groups", "databases", "slots", "hot_keys"})
    json[list] = nlohmann::json::array();
  for (const TopPage::Group& group : page.groups) {
    json["groups"].push_back(
        WithTopFigures(group.figures, {{"gid", group.gid},
                                       {"slots", group.slots},
                                       {"age_ms", NumberOrNull(group.age_ms)},
                                       {"measured_ms", NumberOrNull(group.measured_ms)}}));
  }
  for (const auto& [number, database] : page.databases) {
    json["databases"].push_back(
        WithTopFigures(database.figures, {{"database", number}, {"gids", database.gids}}));
  }
  for (const TopPage::Slot& slot : page.slots) {
    json["slots"].push_back(WithTopFigures(
        slot.figures, {{"slot", slot.slot}, {"gid", slot.gid}, {"database", slot.database}}));
  }
  for (const metapb::HotKey& hot : page.keys) {
    nlohmann::json row = {{"cut", hot.cut()},
                          {"database", hot.database()},
                          {"slot", hot.slot()},
                          {"gid", page.OwnerOf(hot.slot())},
                          {"commands_per_second", hot.commands_per_second()}};
    AddBytes(row, "key", hot.key());
    json["hot_keys"].push_back(std::move(row));
  }
  return json.dump(2, ' ', /*ensure_ascii=*/true) + "\n";
}

}  // namespace kdb::ctl
