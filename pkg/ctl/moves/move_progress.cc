#include "pkg/ctl/moves/move_progress.h"

#include <fmt/format.h>

#include <algorithm>
#include <bitset>

#include "pkg/ctl/moves/move_format.h"
#include "pkg/ctl/moves/rebalance_plan.h"
#include "pkg/shard/goal.h"

namespace kdb::ctl {
namespace {

constexpr char kTheRescue[] = "the quorum-loss recovery to end; see kdbctl status";

// A move that waits for its turn is no reason to worry, so any other reason comes first.
Progress SumOf(const std::vector<const metapb::MoveView*>& views) {
  Progress sum;
  bool advances = false;
  for (const metapb::MoveView* view : views) {
    const metapb::MoveProgress& progress = view->progress();
    sum.slots_left += static_cast<size_t>(view->move().slots_size());
    sum.keys_left += progress.keys_left();
    sum.keys_sent += progress.keys_sent();
    sum.bytes_per_second += progress.bytes_per_second();
    const std::string wait = WaitText(progress);
    advances = advances || wait.empty();
    if (sum.waits_for.empty() || progress.wait() != metapb::MoveProgress::ITS_TURN) {
      sum.waits_for = wait;
    }
  }
  if (advances) sum.waits_for.clear();
  return sum;
}

// No slot is moving, and no plan is due.
Progress AfterTheMoves(const catalog::Catalog& catalog, size_t uneven, size_t without_owner) {
  if (uneven > without_owner) return {.state = Progress::State::kCancelled, .slots_left = uneven};
  if (uneven > 0) {
    return {.slots_left = uneven, .waits_for = "groups to take the slots that had no owner"};
  }
  for (const catalog::Group& group : catalog.groups()) {
    if (group.state() != catalog::Group::LEAVING) continue;
    if (catalog.has_rescue()) return {.waits_for = kTheRescue};
    return {.waits_for = fmt::format("group {} to retire, within a minute", group.gid())};
  }
  return {.state = Progress::State::kDone};
}

}  // namespace

Progress ProgressOfMove(const metapb::ListMovesReply& reply, uint64_t gid,
                        const std::vector<shard::Slot>& slots) {
  const shard::SlotGroups owners = GroupsOfSlots(reply.catalog());
  std::bitset<shard::kSlots> left;
  for (shard::Slot slot : slots) left[slot] = owners[slot] != gid;
  if (left.none()) return {.state = Progress::State::kDone};
  std::vector<const metapb::MoveView*> views;
  for (const metapb::MoveView& view : reply.moves()) {
    const catalog::Move& move = view.move();
    if (move.to() != gid || move.cancelled()) continue;
    if (std::any_of(move.slots().begin(), move.slots().end(),
                    [&left](uint32_t slot) { return slot < shard::kSlots && left[slot]; })) {
      views.push_back(&view);
    }
  }
  Progress progress = SumOf(views);
  progress.slots_left = left.count();
  if (views.empty()) progress.state = Progress::State::kCancelled;
  return progress;
}

Progress ProgressOfRebalance(const metapb::ListMovesReply& reply,
                             const std::vector<uint64_t>& gids) {
  const catalog::Catalog& catalog = reply.catalog();
  const shard::SlotGroups owners = GroupsOfSlots(catalog);
  const shard::SlotGroups goal = shard::GoalOf(catalog, owners, gids);
  size_t uneven = 0, without_owner = 0;
  for (const shard::PlannedMove& move : shard::MovesBetween(owners, goal)) {
    uneven += move.slots.size();
    if (move.from == 0) without_owner += move.slots.size();
  }
  if (!std::equal(gids.begin(), gids.end(), catalog.wanted().begin(), catalog.wanted().end())) {
    return {.state = Progress::State::kReplaced, .slots_left = uneven};
  }
  if (catalog.plan_due()) {
    if (catalog.has_rescue()) return {.slots_left = uneven, .waits_for = kTheRescue};
    return {
        .slots_left = uneven,
        .waits_for = catalog.moves().empty() ? "meta's plan" : "earlier slot migrations to end"};
  }
  std::vector<const metapb::MoveView*> views;
  for (const metapb::MoveView& view : reply.moves()) {
    if (!view.move().cancelled()) views.push_back(&view);
  }
  return views.empty() ? AfterTheMoves(catalog, uneven, without_owner) : SumOf(views);
}

}  // namespace kdb::ctl
