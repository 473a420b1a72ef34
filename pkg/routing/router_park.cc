// Parked ops: a slot of theirs has no owner, its owner would not have them, or they are in a round.
#include <algorithm>
#include <set>
#include <utility>

#include "pkg/routing/router.h"
#include "pkg/shard/rescues.h"

namespace kdb::routing {
namespace {

std::vector<std::string> Addresses(const catalog::Group& group) {
  std::vector<std::string> addresses;
  for (const catalog::Member& member : group.members()) addresses.push_back(member.address());
  return addresses;
}

std::string LeaderOf(const catalog::Group& group) {
  for (const catalog::Member& member : group.members()) {
    if (member.id() == group.leader()) return member.address();
  }
  return {};
}

}  // namespace

void Router::SetCatalog(std::shared_ptr<const shard::SlotTable> table) {
  if (table_ != nullptr && table->version() <= table_->version()) return;
  table_ = std::move(table);
  any_abandoned_ = !table_->catalog().abandoned().empty();
  if (any_abandoned_) ForgetHints();
  for (const catalog::Group& group : table_->catalog().groups()) {
    GroupOf(group.gid()).session->SetMembers(Addresses(group), LeaderOf(group));
  }
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) LearnOwner(slot, table_->owner(slot));
  ReviewGroups();
  Unpark();
}

bool Router::IsAbandoned(uint64_t gid) const {
  return any_abandoned_ && shard::IsAbandoned(table_->catalog(), gid);
}

// The other side of such a move may never serve the slot. Only the rescue finds that out.
void Router::ForgetHints() {
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    SlotRoute& route = routes_[slot];
    const shard::SlotOwner& listed = table_->owner(slot);
    route.abandoned = IsAbandoned(route.owner.gid);
    if (listed.gid != 0 && (route.abandoned || IsAbandoned(listed.gid))) route.owner.epoch = 0;
    if (route.abandoned) route.refused = route.paused = false;
  }
}

bool Router::FailsForRescue(OpPtr& op) {
  auto is_lost = [this](const WatchedKey& watched) { return IsAbandoned(watched.gid); };
  if (op->transaction != nullptr && std::ranges::any_of(op->transaction->watches, is_lost)) {
    std::string changed;
    resp::ReplyWriter(resp::Version{op->resp_version}, changed).NullArray();
    AnswerHere(std::move(op), std::move(changed));
    return true;
  }
  const uint64_t gid = routes_.AbandonedOwner(op->slots);
  if (gid == 0) return false;
  if (op->skips_abandoned) {
    auto is_abandoned = [this](shard::Slot slot) { return routes_[slot].abandoned; };
    op->slots.erase(std::remove_if(op->slots.begin(), op->slots.end(), is_abandoned),
                    op->slots.end());
    if (!op->slots.empty()) return false;
  }
  if (op->partly_executed()) {
    metrics_.unknowns.Increment();
    Answer(*op, PartEnd::kUnknown, PartlyText(RescueText(gid)));
  }
  AnswerHere(std::move(op), RescueReply(gid));  // does not replace an answer
  return true;
}

void Router::ReviewGroups() {
  const auto& retired = table_->catalog().retired();
  std::set<uint64_t> owners;  // `moved` may have told of one that the catalog does not show yet
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) owners.insert(routes_[slot].owner.gid);
  for (auto& [gid, group] : groups_) {
    if (IsAbandoned(gid)) group.session->Abandon();
    // Meta retires a group when it has neither slots nor sessions.
    const bool serves = owners.contains(gid);
    if (std::exchange(group.serves, serves) && !serves) group.session->CloseWhenIdle();
    if (table_->group(gid) != nullptr) {
      group.listed = true;
    } else if (group.listed || std::binary_search(retired.begin(), retired.end(), gid)) {
      group.session->Retire();
    }
  }
}

void Router::LearnOwner(shard::Slot slot, const shard::SlotOwner& owner) {
  uint64_t former = routes_[slot].owner.gid;
  if (!routes_.Learn(slot, owner)) return;
  routes_[slot].abandoned = IsAbandoned(owner.gid);
  GroupOf(owner.gid).serves = true;
  WantUnpark();
  // An op sent to the new owner must not overtake one that the former has yet to answer.
  if (former != 0 && GroupOf(former).unresolved[slot] > 0) routes_[slot].draining = former;
}

void Router::WantUnpark() {
  unpark_wanted_ = true;
  WantFlush();
}

// In the order sent: one client's commands must not overtake each other at their group. So younger
// ones that are queued there, but not sent, come back first.
void Router::Unpark() {
  unpark_wanted_ = false;
  if (routes_.parked() == 0) return;
  for (auto& [gid, group] : groups_) group.session->Requeue();
  unparking_ = true;
  for (OpPtr& op : routes_.TakeParked()) Route(std::move(op));
  unparking_ = false;
}

void Router::SweepParked(const ShardOp& expired) {
  // An op of several slots may have held up ops that need not wait for the others. A barrier waits
  // for all of its client's older ops, and holds up all younger ones.
  auto holds_up = [](const ShardOp& op) {
    if (op.slots.size() > 1) return true;
    return op.client != nullptr &&
           (op.client->first_parked_barrier != UINT64_MAX || op.client->borrower_waits);
  };
  bool held_up = holds_up(expired);
  for (OpPtr& op : routes_.TakeUnwanted()) {
    held_up |= holds_up(*op);
    Release(std::move(op));
  }
  if (held_up) WantUnpark();
}

// The client's later ops go on only at the next Flush: the caller may still hold older ones.
void Router::TakeBack(OpPtr op) {
  if (op->client != nullptr && op->state != OpState::kTurn) {
    taken_back_.emplace_back(op->hold, op->gid);
    WantFlush();
  }
  Leave(*op);
  if (op->unwanted()) return Release(std::move(op));
  if (any_abandoned_ && routes_.AbandonedOwner(op->slots) != 0) WantUnpark();  // Route fails it
  routes_.Park(std::move(op));
}

void Router::Evict(OpPtr op) {
  if (op->probe) return Drop(std::move(op));
  if (!op->slots.empty()) return TakeBack(std::move(op));
  const uint64_t gid = op->gid;
  LeaveGroup(*op);
  AnswerHere(std::move(op), IsAbandoned(gid) ? RescueReply(gid) : RetiredReply(gid));
}

// --- Rounds. An op stays parked during its round, so its client's later ops wait as usual.

void Router::Borrow(OpPtr op) {
  if (cross_group_ == nullptr) return AnswerHere(std::move(op), kCrossSlotReply);
  if (ClientState* client = op->client; client != nullptr) {
    // As a barrier it lets the client's lanes run empty.
    const bool follows = client->MayHaveSent(*op);
    op->deferred |= follows;
    if (follows || routes_.BehindOutsider(*op)) {
      client->borrower_waits = true;
      return routes_.Park(std::move(op));
    }
  }
  op->deferred = op->met_copy = false;
  op->cursor.clear();
  op->in_round = true;
  ShardOp& taken = *op;
  cross_slots_.CountRound(taken);
  routes_.Park(std::move(op));
  cross_group_->Take(taken);
}

// The group has refused the session's later ops, but other groups may have executed some.
void Router::OnNeeds(OpPtr op) {
  if (op->answered) return Drop(std::move(op));
  if (op->whole_database) {
    return OnReply(std::move(op),
                   {.code = wire::ResultCode::kFailed, .reply = kWholeDatabaseReply});
  }
  op->strays = true;
  if (op->client != nullptr && !op->guards && op->client->last_sent > op->number) {
    op->overtaken = std::make_unique<std::bitset<shard::kSlots>>(op->client->sent_slots);
    if (op->client->SentGuardAfter(*op)) op->overtaken->set();
    for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
      if (routes_[slot].owner.gid == op->gid) op->overtaken->reset(slot);
    }
    if (op->overtaken->none()) op->overtaken = nullptr;
  }
  WantUnpark();
  if (op->state == OpState::kLogged) return OnDeferred(std::move(op), /*first=*/false);
  TakeBack(std::move(op));
}

GroupView Router::ViewOf(uint64_t gid) const {
  const auto group = groups_.find(gid);
  return group == groups_.end() ? GroupView() : group->second.session->View();
}

void Router::NoteMoved(shard::Slot slot, const shard::SlotOwner& owner) {
  if (slot < shard::kSlots && owner.gid != 0) LearnOwner(slot, owner);
}

void Router::WantCatalog() {
  if (catalog_wanted_) catalog_wanted_();
}

void Router::EndRound(ShardOp& op, uint64_t home, const wire::Result& result) {
  answered_ |= home != 0;
  if (result.code == wire::ResultCode::kLate) {
    AnswerLate(op, home);
  } else if (!op.answered) {
    if (result.code == wire::ResultCode::kPublished) AnswerBehindFence(op, home);
    NoteReply(op, result);
    Answer(op, PartEnd::kReply, std::string(result.reply));
  }
  LeaveRound(op);
}

void Router::EndRoundInDoubt(ShardOp& op, uint64_t gid) {
  if (!op.answered) {
    metrics_.unknowns.Increment();
    Answer(op, PartEnd::kUnknown,
           IsAbandoned(gid) ? AbandonedText(gid, /*in_round=*/true) : UnsettledText(gid));
  }
  LeaveRound(op);
}

void Router::LeaveRound(ShardOp& op) {
  op.in_round = false;
  WantUnpark();
}

}  // namespace kdb::routing
