#include "pkg/ctl/moves/move_format.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "pkg/ctl/moves/balance_format.h"
#include "pkg/ctl/moves/database0_format.h"
#include "pkg/ctl/printable.h"
#include "pkg/ctl/rescue_format.h"
#include "pkg/shard/pipeline_rows.h"

namespace kdb::ctl {
namespace {

std::vector<uint64_t> LeavingGroups(const catalog::Catalog& catalog) {
  std::vector<uint64_t> gids;
  for (const catalog::Group& group : catalog.groups()) {
    if (group.state() == catalog::Group::LEAVING) gids.push_back(group.gid());
  }
  return gids;
}

std::string LeavingLine(const catalog::Catalog& catalog, uint64_t gid) {
  const shard::SlotGroups owners = GroupsOfSlots(catalog);
  const auto slots = static_cast<uint64_t>(std::count(owners.begin(), owners.end(), gid));
  if (slots == 0) {
    return fmt::format("group {} is LEAVING: it is empty, and is retired {}\n", gid,
                       catalog.has_rescue() ? "after the quorum-loss recovery" : "within a minute");
  }
  const bool drains =
      catalog.plan_due() ||
      std::any_of(catalog.moves().begin(), catalog.moves().end(), [gid](const catalog::Move& move) {
        return move.from() == gid && !move.cancelled();
      });
  return fmt::format("group {} is LEAVING: it still owns {}{}\n", gid, Counted(slots, "slot"),
                     drains ? ""
                            : ", and none is moving. kdbctl rebalance empties it, or keeps it if "
                              "--groups names it");
}

std::string PendingLines(const catalog::Catalog& catalog) {
  std::string text;
  if (catalog.plan_due()) {
    text = fmt::format(
        "a rebalance over {} {}\n", GroupsText({catalog.wanted().begin(), catalog.wanted().end()}),
        catalog.has_rescue() ? "waits for the quorum-loss recovery" : "is about to be planned");
  }
  for (uint64_t gid : LeavingGroups(catalog)) text += LeavingLine(catalog, gid);
  return text;
}

std::string MoveState(const metapb::MoveView& view) {
  const std::string wait = WaitText(view.progress());
  if (wait.empty()) return view.move().cancelled() ? "cancelled" : "moving";
  return fmt::format("{}waiting for {}", view.move().cancelled() ? "cancelled; " : "", wait);
}

nlohmann::json MoveJson(const catalog::Move& move) {
  return {{"plan", move.index()},
          {"from", move.from()},
          {"to", move.to()},
          {"slots", shard::FormatSlots({move.slots().begin(), move.slots().end()})},
          {"slots_left", move.slots_size()},
          {"slots_planned", move.planned()},
          {"cancelled", move.cancelled()}};
}

std::vector<std::string> PrintablePrefixes(
    const google::protobuf::RepeatedPtrField<std::string>& prefixes) {
  std::vector<std::string> printable;
  for (const std::string& prefix : prefixes) printable.push_back(Printable(prefix));
  return printable;
}

std::string QuotedPrefixes(const google::protobuf::RepeatedPtrField<std::string>& prefixes) {
  if (prefixes.empty()) return "-";
  return fmt::format("\"{}\"", fmt::join(PrintablePrefixes(prefixes), "\", \""));
}

bool FailsAcrossGroups(const metapb::CrossSlotCount& count) {
  return count.atomic() && count.needs_one_group();
}

std::string CrossSlotTable(const metapb::ListCrossSlotReply& reply) {
  constexpr const char* kRow = "  {:<24}{:>10}  {:<17}{}\n";
  std::string text = fmt::format(kRow, "COMMAND", "COUNT", "ACROSS GROUPS", "KEYS BEGIN WITH");
  bool some_fail = false, some_overlap = false;
  for (const metapb::CrossSlotCount& count : reply.counts()) {
    const bool fails = FailsAcrossGroups(count);
    const bool overlaps = shard::IsPipelineRow(count.command());
    some_fail = some_fail || fails;
    some_overlap = some_overlap || overlaps;
    const char* otherwise = overlaps ? "may reorder" : "is slower";
    text += fmt::format(kRow, Printable(count.command()), count.count(),
                        fails ? "fails" : otherwise, QuotedPrefixes(count.examples()));
  }
  if (some_fail) {
    text +=
        "The failing commands act on a whole database or on all groups. Call them outside "
        "transactions and scripts. SWAPDB needs both databases in one group.\n";
  }
  if (some_overlap) {
    text +=
        "Across groups, a pipelined command can pass the one before it. If the application needs "
        "that order, use a hash tag, MULTI or the proxy setting strict-order.\n";
  }
  return text;
}

std::string ManyAtomicWarning(const metapb::ListCrossSlotReply& reply) {
  return fmt::format(
      "Warning: up to {} % of all commands are slower with several groups. Each takes three log "
      "entries instead of one, and a job queue can fall to a fifth of its rate. To keep their "
      "speed, run kdbctl rebalance --only-databases, use a hash tag as in {{user:7}}:cart, or use "
      "one of the databases 1 to 15.\n",
      reply.atomic_percent());
}

// As in "the last 5 min 0 s at 2 proxies".
std::string CountedPeriod(const metapb::ListCrossSlotReply& reply) {
  return fmt::format("the last {} at {} {}",
                     TimeText(std::chrono::seconds(reply.period_ms() / 1000)), reply.proxies(),
                     reply.proxies() == 1 ? "proxy" : "proxies");
}

constexpr char kCountsIncomplete[] =
    "The counts may be incomplete: meta's leader is new. Ask again in a few seconds.\n";

}  // namespace

std::string WaitText(const metapb::MoveProgress& progress) {
  if (!progress.waits_for().empty()) return Printable(progress.waits_for());
  if (progress.wait() == metapb::MoveProgress::NOTHING) return "";
  return metapb::MoveProgress::Wait_Name(progress.wait());
}

std::string MovesText(const metapb::ListMovesReply& reply) {
  const std::string pending = PendingLines(reply.catalog()) + RescueProgressText(reply.catalog());
  if (reply.moves().empty()) {
    return reply.catalog().has_rescue() ? pending : "no slots are moving\n" + pending;
  }
  constexpr const char* kRow = "{:<8}{:<6}{:<6}{:>12}{:>12}{:>8}  {}\n";
  std::string text =
      fmt::format(kRow, "PLAN", "FROM", "TO", "SLOTS LEFT", "KEYS LEFT", "MB/S", "STATE");
  for (const metapb::MoveView& view : reply.moves()) {
    const catalog::Move& move = view.move();
    text += fmt::format(
        kRow, move.index(), move.from(), move.to(),
        fmt::format("{} of {}", move.slots_size(), move.planned()), view.progress().keys_left(),
        fmt::format("{:.1f}", static_cast<double>(view.progress().bytes_per_second()) / 1e6),
        MoveState(view));
  }
  return text + pending;
}

nlohmann::json MovesJson(const metapb::ListMovesReply& reply) {
  nlohmann::json json = ScalingJson(reply.catalog());
  json["rescue"] = RescuesJson(reply.catalog())["rescue"];
  json["moves"] = nlohmann::json::array();
  for (const metapb::MoveView& view : reply.moves()) {
    const metapb::MoveProgress& progress = view.progress();
    nlohmann::json move = MoveJson(view.move());
    move.update({{"keys_left", progress.keys_left()},
                 {"keys_sent", progress.keys_sent()},
                 {"bytes_sent", progress.bytes_sent()},
                 {"bytes_per_second", progress.bytes_per_second()},
                 {"wait", metapb::MoveProgress::Wait_Name(progress.wait())},
                 {"waits_for", progress.waits_for()}});
    json["moves"].push_back(std::move(move));
  }
  return json;
}

std::string ScalingText(const catalog::Catalog& catalog) {
  std::string text;
  for (const catalog::Move& move : catalog.moves()) {
    text +=
        fmt::format("slot migration from group {} to group {}: {} of {} left{}; see kdbctl moves\n",
                    move.from(), move.to(), move.slots_size(), Counted(move.planned(), "slot"),
                    move.cancelled() ? ", cancelled" : "");
  }
  return text + PendingLines(catalog);
}

nlohmann::json ScalingJson(const catalog::Catalog& catalog) {
  nlohmann::json moves = nlohmann::json::array();
  for (const catalog::Move& move : catalog.moves()) moves.push_back(MoveJson(move));
  return {{"moves", moves},
          {"plan_due", catalog.plan_due()},
          {"leaving", LeavingGroups(catalog)},
          {"retired", std::vector<uint64_t>(catalog.retired().begin(), catalog.retired().end())}};
}

std::string PlanText(const RebalancePlan& plan) {
  std::string text =
      plan.moves.empty() && !plan.database0_pinned
          ? fmt::format("The slots are spread {} over {} already.\n",
                        plan.weighed.by_weight() ? "by weight" : "evenly", GroupsText(plan.gids))
          : fmt::format("Plan for {}: move {}\n", GroupsText(plan.gids),
                        Counted(plan.slots, "slot"));
  const bool names_databases = plan.weighed.by_weight() || plan.database0_pinned;
  for (const shard::PlannedMove& move : plan.moves) {
    text += fmt::format("  {} -> group {}: {} ({}){}\n",
                        move.from == 0 ? "no owner" : fmt::format("group {}", move.from), move.to,
                        Counted(move.slots.size(), "slot"), shard::FormatSlots(move.slots),
                        names_databases ? DatabasesAmong(move.slots) : "");
  }
  text += Database0Text(plan);
  for (uint64_t gid : plan.left_out) {
    text += fmt::format(
        "Group {} is left out: it is emptied and retired for good. Its id cannot be used again.\n",
        gid);
  }
  if (!plan.weighed.note().empty())
    text += fmt::format("Note: {}.\n", Printable(plan.weighed.note()));
  if (plan.replaced > 0) {
    text += fmt::format("This cancels {} under way.\n", Counted(plan.replaced, "move"));
  }
  return text;
}

nlohmann::json PlanJson(const RebalancePlan& plan) {
  nlohmann::json moves = nlohmann::json::array();
  for (const shard::PlannedMove& move : plan.moves) {
    moves.push_back({{"from", move.from},
                     {"to", move.to},
                     {"slots", shard::FormatSlots(move.slots)},
                     {"count", move.slots.size()}});
  }
  return {{"groups", plan.gids},
          {"left_out", plan.left_out},
          {"slots", plan.slots},
          {"moves", moves},
          {"by_weight", plan.weighed.by_weight()},
          {"weights", PlanWeightsJson(plan.weighed)},
          {"note", plan.weighed.note()},
          {"database0_pinned", plan.database0_pinned},
          {"warnings", Database0Warnings(plan)},
          {"cancels", plan.replaced}};
}

std::string CrossSlotText(const metapb::ListCrossSlotReply& reply, bool database0_pinned) {
  std::string text = "No proxy has reported its commands with keys in several slots.\n";
  if (reply.proxies() > 0) {
    text = fmt::format("Commands with keys in several slots, in {}:{}\n", CountedPeriod(reply),
                       reply.counts().empty() ? " none" : "");
  }
  if (!reply.counts().empty()) text += CrossSlotTable(reply);
  if (reply.many_atomic() && !database0_pinned) text += ManyAtomicWarning(reply);
  if (!reply.complete()) text += kCountsIncomplete;
  return text;
}

nlohmann::json CrossSlotJson(const metapb::ListCrossSlotReply& reply) {
  nlohmann::json counts = nlohmann::json::array();
  for (const metapb::CrossSlotCount& count : reply.counts()) {
    counts.push_back({{"command", count.command()},
                      {"atomic", count.atomic()},
                      {"fails", FailsAcrossGroups(count)},
                      {"may_reorder", shard::IsPipelineRow(count.command())},
                      {"count", count.count()},
                      {"examples", PrintablePrefixes(count.examples())}});
  }
  return {{"counts", counts},
          {"commands", reply.commands()},
          {"atomic_percent", reply.atomic_percent()},
          {"period_ms", reply.period_ms()},
          {"proxies", reply.proxies()},
          {"complete", reply.complete()}};
}

std::string RoundsText(const metapb::ListCrossSlotReply& reply) {
  std::string text = "No proxy has reported its commands.\n";
  if (reply.proxies() > 0) {
    text = fmt::format("{} of {} commands crossed groups, in {}.\n", reply.round_commands(),
                       reply.commands(), CountedPeriod(reply));
  }
  if (!reply.patterns().empty()) {
    constexpr const char* kRow = "  {:<18}{:>10}  {}\n";
    text += fmt::format(kRow, "COMMAND", "AT LEAST", "KEYS BEGIN WITH");
    for (const metapb::RoundPattern& pattern : reply.patterns()) {
      text += fmt::format(kRow, Printable(pattern.command()), pattern.count(),
                          QuotedPrefixes(pattern.prefixes()));
    }
    text +=
        "The table covers about the last four minutes. Keys with the same hash tag, as in "
        "{user:7}:cart, need no cross-shard transaction.\n";
  } else if (reply.round_commands() > 0) {
    text += "None of them ran in the last four minutes.\n";
  }
  if (!reply.complete()) text += kCountsIncomplete;
  return text;
}

nlohmann::json RoundsJson(const metapb::ListCrossSlotReply& reply) {
  nlohmann::json patterns = nlohmann::json::array();
  for (const metapb::RoundPattern& pattern : reply.patterns()) {
    patterns.push_back({{"command", pattern.command()},
                        {"count", pattern.count()},
                        {"prefixes", PrintablePrefixes(pattern.prefixes())}});
  }
  return {{"patterns", patterns},
          {"commands", reply.commands()},
          {"round_commands", reply.round_commands()},
          {"period_ms", reply.period_ms()},
          {"proxies", reply.proxies()},
          {"complete", reply.complete()}};
}

}  // namespace kdb::ctl
