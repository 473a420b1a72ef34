#include "pkg/ctl/moves/move_commands.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "pkg/base/random.h"
#include "pkg/base/status.h"
#include "pkg/ctl/moves/balance_format.h"
#include "pkg/ctl/moves/move_format.h"
#include "pkg/ctl/moves/progress_bar.h"
#include "pkg/ctl/moves/rebalance_plan.h"
#include "pkg/ctl/printable.h"

namespace kdb::ctl {
namespace {

// No count shows whether an application depends on that order.
constexpr char kOrderNote[] =
    "With several groups, pipelined commands on different keys can run out of order.\n"
    "See docs/sharding.md#order-in-a-pipeline\n";

constexpr std::chrono::milliseconds kPollMoves{200};
constexpr std::chrono::milliseconds kPollTimeout{2000};  // Ctrl-C may take this long
constexpr std::chrono::minutes kMetaSilence{2};
constexpr char kMovesGoOn[] =
    "The slot migrations continue: kdbctl moves shows them, kdbctl moves cancel stops them";

absl::Status EndedEarly(const Progress& progress, const catalog::Catalog& catalog) {
  if (catalog.has_rescue()) {
    return absl::AbortedError(
        fmt::format("a group was abandoned, which ended the slot migration with {} left; kdbctl "
                    "status shows the quorum-loss recovery",
                    Counted(progress.slots_left, "slot")));
  }
  return absl::AbortedError(fmt::format(
      "{} with {} left; slots that have moved stay with their new group",
      progress.state == Progress::State::kReplaced ? "another rebalance replaced this one"
                                                   : "the slot migration was cancelled",
      Counted(progress.slots_left, "slot")));
}

}  // namespace

MoveCommands::MoveCommands(const ClusterOptions& options, const MoveArgs& args, Terminal& terminal)
    : options_(options),
      args_(args),
      terminal_(terminal),
      meta_(options.ForMeta(), Random(SystemSeed())) {}

absl::Status MoveCommands::Move(uint64_t gid, const std::string& slots) {
  KDB_ASSIGN_OR_RETURN(const std::vector<shard::Slot> parsed, shard::ParseSlots(slots));
  KDB_ASSIGN_OR_RETURN(const catalog::Catalog before, ReadCatalog());
  KDB_RETURN_IF_ERROR(CheckNotInterrupted());
  KDB_RETURN_IF_ERROR(meta_.Move(gid, {parsed.begin(), parsed.end()}, options_.timeout));
  if (args_.pin) {
    metapb::SetBalanceRequest request;
    request.mutable_pin()->Assign(parsed.begin(), parsed.end());
    if (const absl::Status pinned = meta_.SetBalance(request, options_.timeout); !pinned.ok()) {
      return absl::Status(pinned.code(),
                          "the slots move, but may not be pinned; repeat the command: " +
                              std::string(pinned.message()));
    }
  }
  const shard::SlotGroups owners = GroupsOfSlots(before);
  shard::SlotGroups after = owners;
  size_t moving = 0;
  for (shard::Slot slot : parsed) {
    if (owners[slot] != 0 && owners[slot] != gid) ++moving;
    after[slot] = gid;
  }
  if (moving > 0 && CountOwners(owners) == 1 && CountOwners(after) > 1) WarnOfSplit();
  if (moving > 0 && args_.no_wait) {
    terminal_.Print(json() ? nlohmann::json{{"ok", true}, {"slots_left", moving}}.dump() + "\n"
                           : fmt::format("moving {} to group {}; to watch: kdbctl moves\n",
                                         Counted(moving, "slot"), gid));
    return absl::OkStatus();
  }
  if (moving > 0) {
    KDB_RETURN_IF_ERROR(Wait(before.version(), moving, [&](const metapb::ListMovesReply& reply) {
      return ProgressOfMove(reply, gid, parsed);
    }));
  }
  terminal_.Print(json() ? "{\"ok\": true}\n" : "OK\n");
  return absl::OkStatus();
}

absl::Status MoveCommands::Rebalance(const std::vector<uint64_t>& gids) {
  KDB_ASSIGN_OR_RETURN(const catalog::Catalog before, ReadCatalog());
  KDB_ASSIGN_OR_RETURN(RebalancePlan plan, PlanFor(before, gids));
  if (args_.only_databases) {
    KDB_ASSIGN_OR_RETURN(plan, PlanOnlyDatabases(plan.gids));
  }
  if (args_.dry_run) return PrintDryRun(plan);
  if (!gids.empty()) KDB_RETURN_IF_ERROR(ConfirmRetirement(plan));
  KDB_RETURN_IF_ERROR(CheckNotInterrupted());
  KDB_RETURN_IF_ERROR(LogPins(plan.pins));  // first, because meta plans around them
  metapb::SetGroupsReply started;
  const absl::Status set = meta_.SetGroups(plan.gids, options_.timeout, &started);
  if (!set.ok() && !plan.pins.empty()) {
    terminal_.PrintError("Database 0 stays pinned. To undo that: kdbctl shard unpin 0-1023\n");
  }
  KDB_RETURN_IF_ERROR(set);
  AdoptPlan(started.plan(), plan);
  if (!json())
    terminal_.Print(PlanText(plan) +
                    (plan.weighed.by_weight() ? PlanWeightsText(plan.weighed) : ""));
  if (plan.first_split) WarnOfSplit(plan.database0_pinned);
  if (!args_.no_wait) {
    KDB_RETURN_IF_ERROR(
        Wait(before.version(), plan.slots, [&](const metapb::ListMovesReply& reply) {
          return ProgressOfRebalance(reply, plan.gids);
        }));
  }
  if (json()) {
    nlohmann::json result = PlanJson(plan);
    result.update({{"ok", true}, {"finished", !args_.no_wait}});
    terminal_.Print(result.dump(2) + "\n");
  } else if (args_.no_wait) {
    terminal_.Print("started; to watch: kdbctl moves\n");
  } else {
    for (uint64_t gid : plan.left_out) {
      terminal_.Print(fmt::format(
          "Group {} is retired: stop its servers. Their data directories are no longer needed.\n",
          gid));
    }
    terminal_.Print("OK\n");
  }
  return absl::OkStatus();
}

absl::Status MoveCommands::List() {
  KDB_ASSIGN_OR_RETURN(const metapb::ListMovesReply reply, meta_.ListMoves(options_.timeout));
  terminal_.Print(json() ? MovesJson(reply).dump(2) + "\n" : MovesText(reply));
  return absl::OkStatus();
}

absl::Status MoveCommands::ListRounds() {
  KDB_ASSIGN_OR_RETURN(const metapb::ListCrossSlotReply reply,
                       meta_.ListCrossSlot(options_.timeout));
  terminal_.Print(json() ? RoundsJson(reply).dump(2) + "\n" : RoundsText(reply));
  return absl::OkStatus();
}

absl::Status MoveCommands::Cancel(uint64_t plan) {
  KDB_ASSIGN_OR_RETURN(const metapb::CancelMovesReply reply,
                       meta_.CancelMoves(plan, options_.timeout));
  if (json()) {
    terminal_.Print(nlohmann::json{{"ok", true}, {"cancelled", reply.cancelled()}}.dump() + "\n");
  } else if (reply.cancelled() > 0) {
    terminal_.Print(fmt::format("cancelled {}; slots that have moved stay with their new group\n",
                                Counted(reply.cancelled(), "move")));
  } else {
    terminal_.Print(fmt::format("no slot migration{} was under way\n",
                                plan == 0 ? "" : fmt::format(" of plan {}", plan)));
  }
  return absl::OkStatus();
}

absl::Status MoveCommands::Unpin(const std::string& slots) {
  KDB_ASSIGN_OR_RETURN(const std::vector<shard::Slot> parsed, shard::ParseSlots(slots));
  metapb::SetBalanceRequest request;
  request.mutable_unpin()->Assign(parsed.begin(), parsed.end());
  KDB_RETURN_IF_ERROR(meta_.SetBalance(request, options_.timeout));
  terminal_.Print(json() ? "{\"ok\": true}\n" : "OK\n");
  return absl::OkStatus();
}

absl::Status MoveCommands::SwitchBalance(bool on) {
  metapb::SetBalanceRequest request;
  request.set_on(on);
  KDB_RETURN_IF_ERROR(meta_.SetBalance(request, options_.timeout));
  const char* text =
      on ? "Balancing is on; to watch: kdbctl balance status\n"
         : "Balancing is off. A running slot migration continues; see kdbctl moves\n";
  terminal_.Print(json() ? "{\"ok\": true}\n" : text);
  return absl::OkStatus();
}

absl::Status MoveCommands::ShowBalance() {
  KDB_ASSIGN_OR_RETURN(const metapb::ListMovesReply reply, meta_.ListMoves(options_.timeout));
  constexpr size_t kShownKeys = 5;
  std::vector<std::string> hot_keys;
  if (reply.balance().state() == metapb::BalanceStatus::SLOT_TOO_HEAVY) {
    KDB_ASSIGN_OR_RETURN(const metapb::ListWeightsReply weights,
                         meta_.ListWeights(/*slot_stats=*/false, options_.timeout));
    for (const metapb::HotKey& hot : weights.hot_keys()) {
      if (hot.slot() != reply.balance().slot() || hot_keys.size() == kShownKeys) continue;
      hot_keys.push_back(hot.key() + (hot.cut() ? "..." : ""));
    }
  }
  terminal_.Print(json() ? BalanceJson(reply, hot_keys).dump(2) + "\n"
                         : BalanceText(reply, hot_keys));
  return absl::OkStatus();
}

absl::StatusOr<catalog::Catalog> MoveCommands::ReadCatalog() {
  KDB_ASSIGN_OR_RETURN(const metapb::QueryReply reply, meta_.Query(options_.timeout));
  meta_.Learn(rpc::MetaServersOf(reply.catalog()), reply.catalog().cluster_id());
  // Any server answers a query, maybe from an old catalog. Only the leader lists moves.
  KDB_ASSIGN_OR_RETURN(const metapb::ListMovesReply newest, meta_.ListMoves(options_.timeout));
  return newest.catalog();
}

absl::Status MoveCommands::ConfirmRetirement(const RebalancePlan& plan) {
  if (plan.left_out.empty() || args_.yes) return absl::OkStatus();
  const std::string question = fmt::format(
      "--groups names the ids to keep, not a count. Keep {}, and empty and retire {} for good?",
      GroupsText(plan.gids), GroupsText(plan.left_out));
  if (terminal_.MayProceed(question)) return absl::OkStatus();
  return absl::CancelledError(
      "nothing was changed. To spread the slots over all groups, leave out --groups");
}

absl::StatusOr<RebalancePlan> MoveCommands::PlanOnlyDatabases(const std::vector<uint64_t>& gids) {
  // Meta answers once the groups have reported anew, so a database that was just filled counts.
  KDB_RETURN_IF_ERROR(meta_.PlanGroups(gids, options_.timeout).status());
  KDB_ASSIGN_OR_RETURN(const metapb::ListWeightsReply weights,
                       meta_.ListWeights(/*slot_stats=*/false, options_.timeout));
  return PlanForOnlyDatabases(weights, gids);
}

absl::Status MoveCommands::LogPins(const shard::PinChange& pins) {
  if (pins.empty()) return absl::OkStatus();
  metapb::SetBalanceRequest request;
  request.mutable_pin()->Assign(pins.pin.begin(), pins.pin.end());
  request.mutable_unpin()->Assign(pins.unpin.begin(), pins.unpin.end());
  return meta_.SetBalance(request, options_.timeout);
}

absl::Status MoveCommands::PrintDryRun(RebalancePlan plan) {
  if (plan.pins.empty()) {
    KDB_ASSIGN_OR_RETURN(const metapb::Plan weighed, meta_.PlanGroups(plan.gids, options_.timeout));
    AdoptPlan(weighed, plan);
  } else if (!plan.moves.empty()) {  // meta does not know the pins
    plan.weighed.set_note("the real run also weighs the databases, and may place them otherwise");
  }
  KDB_ASSIGN_OR_RETURN(const metapb::ListCrossSlotReply counts,
                       meta_.ListCrossSlot(options_.timeout));
  if (!json()) {
    terminal_.Print(PlanText(plan) + PlanWeightsText(plan.weighed) +
                    CrossSlotText(counts, plan.database0_pinned) +
                    (plan.first_split ? kOrderNote : "") + "Dry run: nothing was changed.\n");
    return absl::OkStatus();
  }
  nlohmann::json result = PlanJson(plan);
  result.update({{"dry_run", true}, {"cross_slot", CrossSlotJson(counts)}});
  terminal_.Print(result.dump(2) + "\n");
  return absl::OkStatus();
}

void MoveCommands::WarnOfSplit(bool database0_pinned) {
  const absl::StatusOr<metapb::ListCrossSlotReply> counts = meta_.ListCrossSlot(kPollTimeout);
  terminal_.PrintError(
      "Warning: with several groups, atomic commands are slower if their keys are in different "
      "groups, and a few fail.\n" +
      (counts.ok() ? CrossSlotText(*counts, database0_pinned)
                   : fmt::format("The counts of such commands are not available: {}\n",
                                 std::string(counts.status().message()))) +
      kOrderNote);
}

absl::Status MoveCommands::CheckNotInterrupted() {
  if (terminal_.Pause(std::chrono::milliseconds(0))) return absl::OkStatus();
  return absl::CancelledError("interrupted; nothing was changed");
}

absl::Status MoveCommands::Wait(uint64_t version, size_t slots, Judge judge) {
  ProgressBar bar(terminal_, slots);
  const SteadyTime start = terminal_.Now();
  SteadyTime answered = start;
  uint64_t newest = version;
  Progress progress{.slots_left = slots};
  do {
    const absl::StatusOr<metapb::ListMovesReply> reply = meta_.ListMoves(kPollTimeout);
    // A deposed leader may answer from a catalog that lacks the moves: that is not a cancel.
    if (reply.ok() && reply->catalog().version() >= newest) {
      newest = reply->catalog().version();
      answered = terminal_.Now();
      progress = judge(*reply);
      if (progress.state == Progress::State::kGoing || progress.state == Progress::State::kDone) {
        bar.Show(progress);
      } else if (newest > version) {
        return EndedEarly(progress, reply->catalog());
      }
      if (progress.state == Progress::State::kDone) return absl::OkStatus();
    } else if (terminal_.Now() - answered >= kMetaSilence) {
      return absl::UnavailableError(fmt::format(
          "meta has not answered for {}: {}. {}", TimeText(kMetaSilence),
          reply.ok() ? "its catalog is out of date" : std::string(reply.status().message()),
          kMovesGoOn));
    } else {
      bar.Show({.slots_left = progress.slots_left, .waits_for = "meta's leader"});
    }
    if (args_.limit.has_value() && terminal_.Now() - start >= *args_.limit) {
      return absl::DeadlineExceededError(fmt::format("not done within --timeout, with {} left. {}",
                                                     Counted(progress.slots_left, "slot"),
                                                     kMovesGoOn));
    }
  } while (terminal_.Pause(kPollMoves));
  return absl::CancelledError(fmt::format("stopped waiting. {}", kMovesGoOn));
}

}  // namespace kdb::ctl
