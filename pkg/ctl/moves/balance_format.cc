#include "pkg/ctl/moves/balance_format.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <nlohmann/json.hpp>

#include "pkg/base/size_text.h"
#include "pkg/ctl/printable.h"
#include "pkg/shard/database.h"

namespace kdb::ctl {
namespace {

std::string PinnedSlots(const catalog::Balance& balance) {
  return shard::FormatSlots({balance.pinned().begin(), balance.pinned().end()});
}

}  // namespace

std::string DatabasesAmong(const std::vector<shard::Slot>& slots) {
  std::vector<int> databases;
  for (shard::Slot slot : slots) {
    if (shard::DatabaseIn(slot) != 0) databases.push_back(shard::DatabaseIn(slot));
  }
  if (databases.empty()) return "";
  return fmt::format(", with database{} {}", databases.size() == 1 ? "" : "s",
                     fmt::join(databases, ","));
}

std::string PlanWeightsText(const metapb::Plan& plan) {
  if (!plan.measured()) return "";
  constexpr const char* kRow = "  {:<6}{:>6}{:>7}{:>14}{:>13}{:>11}{:>10}\n";
  const auto load = [](const metapb::Plan::Share& share) {
    return fmt::format("{:.2f} %", static_cast<double>(share.load_us()) / 1e4);
  };
  std::string text = fmt::format(kRow, "GROUP", "SLOTS", "AFTER", "SIZE", "AFTER", "LOAD", "AFTER");
  for (const metapb::Plan::Group& group : plan.groups()) {
    text += fmt::format(kRow, group.gid(), group.before().slots(), group.after().slots(),
                        SizeText(group.before().bytes()), SizeText(group.after().bytes()),
                        load(group.before()), load(group.after()));
  }
  return text;
}

nlohmann::json PlanWeightsJson(const metapb::Plan& plan) {
  const auto figures = [](const metapb::Plan::Share& share) {
    return nlohmann::json{
        {"slots", share.slots()}, {"bytes", share.bytes()}, {"load_us", share.load_us()}};
  };
  nlohmann::json groups = nlohmann::json::array();
  if (!plan.measured()) return groups;
  for (const metapb::Plan::Group& group : plan.groups()) {
    groups.push_back({{"gid", group.gid()},
                      {"before", figures(group.before())},
                      {"after", figures(group.after())}});
  }
  return groups;
}

std::string BalanceText(const metapb::ListMovesReply& reply,
                        const std::vector<std::string>& hot_keys) {
  const catalog::Balance& balance = reply.catalog().balance();
  std::string text =
      fmt::format("{}: {}\n", metapb::BalanceStatus::State_Name(reply.balance().state()),
                  Printable(reply.balance().text()));
  for (const std::string& key : hot_keys)
    text += fmt::format("  hot key: \"{}\"\n", Printable(key));
  if (!balance.pinned().empty()) text += fmt::format("Pinned slots: {}\n", PinnedSlots(balance));
  if (!balance.moves().empty()) text += "Slot migrations that the balancer started, newest last:\n";
  for (const catalog::BalanceMove& move : balance.moves()) {
    text += fmt::format("  plan {}: {}\n", move.index(), Printable(move.reason()));
  }
  return text;
}

nlohmann::json BalanceJson(const metapb::ListMovesReply& reply,
                           const std::vector<std::string>& hot_keys) {
  const catalog::Balance& balance = reply.catalog().balance();
  const metapb::BalanceStatus& status = reply.balance();
  nlohmann::json moves = nlohmann::json::array(), keys = nlohmann::json::array(), too_heavy;
  for (const catalog::BalanceMove& move : balance.moves()) {
    moves.push_back({{"plan", move.index()},
                     {"from", move.from()},
                     {"to", move.to()},
                     {"count", move.slots()},
                     {"reason", move.reason()}});
  }
  for (const std::string& key : hot_keys) keys.push_back(Printable(key));
  if (status.state() == metapb::BalanceStatus::SLOT_TOO_HEAVY) {
    too_heavy = {{"gid", status.gid()},
                 {"slot", status.slot()},
                 {"database", status.database()},
                 {"hot_keys", keys}};
  }
  return {{"on", balance.on()},
          {"state", metapb::BalanceStatus::State_Name(status.state())},
          {"text", status.text()},
          {"too_heavy", too_heavy},
          {"pinned", PinnedSlots(balance)},
          {"moves", moves}};
}

}  // namespace kdb::ctl
