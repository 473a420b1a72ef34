#include "pkg/rounds/coordinator.h"

#include <algorithm>
#include <iterator>
#include <string>

#include "pkg/redis/table/internal_commands.h"
#include "pkg/routing/op_keys.h"

namespace kdb::rounds {
namespace {

// While ops wait, their pauses end, their groups get leaders, or their deadlines pass.
constexpr auto kLookEvery = std::chrono::milliseconds(5);
// Then an op borrows all slots, and nothing that it misses can be refused.
constexpr uint32_t kRestartsBeforeAllSlots = 7;

Locking LockingOf(const Member& member) {
  if (member.keys.empty()) return Locking::kSlots;
  return member.refusals < Member::kAttemptsAtOnce ? Locking::kKeysAtOnce : Locking::kKeysInOrder;
}

}  // namespace

Coordinator::Coordinator(routing::Router& router, Executor& executor, const Clock& clock,
                         Random random, obs::Registry& metrics)
    : router_(router),
      clock_(clock),
      random_(random),
      claimant_base_(random_.Next() >> 2 | uint64_t{1} << 62),  // above all sessions
      metrics_(metrics),
      messenger_(router, executor) {
  router_.SetCrossGroup(this);
}

Coordinator::~Coordinator() { router_.SetCrossGroup(nullptr); }

void Coordinator::Take(routing::ShardOp& op) {
  Member member(op);
  auto at = waiting_.end();
  while (at != waiting_.begin() && IsOlder(member, *std::prev(at))) --at;
  waiting_.insert(at, std::move(member));
  WantSchedule();
}

void Coordinator::WantSchedule() {
  if (std::exchange(schedule_posted_, true)) return;
  messenger_.Later({}, [this] {
    schedule_posted_ = false;
    Schedule();
  });
}

// Ops do not queue behind stuck keys, because each would keep younger ops from its other locks.
Company Coordinator::RunningOps(Clock::Duration now) const {
  Company running;
  for (const auto& round : rounds_) {
    if (round->released()) continue;
    const bool stuck = round->locking() != Locking::kSlots && round->IsOverdue(now);
    round->ForEachMember([&](const Member& member) {
      stuck ? running.AddClient(member) : running.Add(member, round->locking());
    });
  }
  return running;
}

// An op that waits for a lock keeps younger ops from its locks. One that waits for a leader does
// not, or a group that is down would hold up the others.
void Coordinator::Schedule() {
  const Clock::Duration now = clock_.Monotonic();
  Company ahead = RunningOps(now);
  stuck_.ForgetOld(now);
  std::vector<Draft> drafts;
  std::vector<std::pair<routing::ShardOp*, routing::Reply>> refused;
  for (auto next = waiting_.begin(); next != waiting_.end();) {
    const auto member = next++;
    routing::ShardOp& op = *member->op;
    if (op.unwanted()) {
      router_.LeaveRound(op);
      waiting_.erase(member);
      continue;
    }
    if (ahead.HasClient(*member)) continue;
    const std::vector<uint64_t> groups = GroupsOf(*member);
    const Locking locking = LockingOf(*member);
    if (std::optional<routing::Reply> reply = Refusal(op, groups)) {
      ahead.AddClient(*member);  // the router may still send the op another way
      refused.emplace_back(&op, *std::move(reply));
      waiting_.erase(member);
    } else if (member->not_before > now || !IsReady(*member, groups, locking)) {
      ahead.AddClient(*member);
    } else if (Draft* draft = ahead.Conflicts(*member, locking)
                                  ? nullptr
                                  : DraftFor(*member, groups, locking, drafts)) {
      draft->Add(std::move(*member), locking, groups);
      waiting_.erase(member);
    } else {
      ahead.Add(*member, locking);
    }
  }
  for (Draft& draft : drafts) Start(std::move(draft));
  for (auto& [op, reply] : refused) router_.FailRound(*op, std::move(reply));
  if (waiting_.empty() || std::exchange(look_armed_, true)) return;
  messenger_.Later(kLookEvery, [this] {
    look_armed_ = false;
    Schedule();
  });
}

// No lender of slots may be above its home. So an op that may need any slot runs at the highest
// live group.
std::vector<uint64_t> Coordinator::GroupsOf(Member& member) const {
  std::vector<uint64_t> groups;
  auto add = [&groups](uint64_t gid) {
    const auto at = std::ranges::lower_bound(groups, gid);
    if (at == groups.end() || *at != gid) groups.insert(at, gid);
  };
  if (!member.strays && member.slots.count() == member.op->slots.size()) {
    for (const shard::Slot slot : member.op->slots) add(router_.OwnerOf(slot));
    return groups;
  }
  uint64_t highest = 0;
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    const uint64_t owner = router_.OwnerOf(slot);
    if (member.restarts >= kRestartsBeforeAllSlots && owner != 0) member.slots.set(slot);
    if (member.slots[slot]) add(owner);
    if (owner > highest && !router_.IsAbandoned(owner)) highest = owner;
  }
  if (member.strays) add(highest);
  return groups;
}

// No round starts while one of its groups has no leader: it would keep the others' locks.
bool Coordinator::IsReady(const Member& member, const std::vector<uint64_t>& groups,
                          Locking locking) {
  using routing::Awaited;
  std::optional<Awaited> obstacle;
  for (const uint64_t gid : groups) {
    if (router_.ViewOf(gid).lends()) continue;
    obstacle = Awaited::kRoundLeader;
    Greet(gid);
  }
  if (!obstacle && stuck_.Rests(member, locking, clock_.Monotonic())) {
    obstacle = Awaited::kRoundSlots;
  }
  if (member.op->overtakes()) obstacle = Awaited::kTurn;
  // The reasons that a round has found stay until the next round.
  Awaited& reason = member.op->timeout_reason;
  const bool is_over = reason == Awaited::kRoundLeader || reason == Awaited::kTurn;
  reason = obstacle.value_or(is_over ? Awaited::kRounds : reason);
  if (obstacle) member.op->setback = routing::Setback::kNone;
  return !obstacle;
}

std::optional<routing::Reply> Coordinator::Refusal(const routing::ShardOp& op,
                                                   const std::vector<uint64_t>& groups) {
  using routing::Reply;
  using routing::ReplyKind;
  if (const uint64_t lost = FindAbandoned(router_, groups); lost != 0) {
    return Reply(routing::RescueReply(lost), ReplyKind::kAbandoned);
  }
  for (const uint64_t gid : groups) {
    const routing::GroupView view = router_.ViewOf(gid);
    const redis::Command* later = view.lends() ? routing::CommandAbove(op, view.level) : nullptr;
    if (later == nullptr) continue;
    Greet(gid);  // its level may have risen
    return Reply(routing::UpgradeReply(*later, view.level, gid), ReplyKind::kNeedsUpgrade);
  }
  return std::nullopt;
}

// Any answer tells the router the group's leader, level and log time.
void Coordinator::Greet(uint64_t gid) {
  if (gid == 0 || !greetings_.insert(gid).second) return;
  auto answered = [this, gid](const routing::Reply& reply) {
    greetings_.erase(gid);
    if (!reply.is_error()) WantSchedule();
  };
  router_.SubmitToLeader(gid, redis::kKdbEvents, {redis::kKdbEvents.name},
                         lifetime_.Guard(answered));
}

// An op joins the round that it would otherwise have to wait for. A set of groups has only one
// round at a time for each possible home, so that rounds grow with the load.
Draft* Coordinator::DraftFor(const Member& member, const std::vector<uint64_t>& groups,
                             Locking locking, std::vector<Draft>& drafts) const {
  auto takes = [&](const Draft& draft) { return draft.HasRoomFor(member, locking); };
  auto meets = [&](const Draft& draft) { return draft.Meets(member, locking); };
  if (const auto met = std::ranges::find_if(drafts, meets); met != drafts.end()) {
    return std::none_of(std::next(met), drafts.end(), meets) && takes(*met) ? &*met : nullptr;
  }
  size_t alike = 0;
  for (Draft& draft : drafts) {
    if (draft.groups != groups || draft.locking != locking) continue;
    if (takes(draft)) return &draft;
    ++alike;
  }
  for (const auto& round : rounds_) {
    if (!round->released() && round->groups() == groups && round->locking() == locking) ++alike;
  }
  const size_t homes = locking == Locking::kKeysAtOnce ? groups.size() : 1;
  return alike < homes ? &drafts.emplace_back(locking) : nullptr;
}

uint64_t Coordinator::HomeOf(const Draft& draft) const {
  if (draft.locking != Locking::kKeysAtOnce) return draft.groups.back();
  std::map<uint64_t, size_t> running;  // by home
  for (const auto& round : rounds_) running[round->home()] += round->released() ? 0 : 1;
  auto load = [&](shard::Slot slot) { return running[router_.OwnerOf(slot)]; };
  return router_.OwnerOf(shard::SlotOfKeyId(draft.KeyOfHome(load)));
}

void Coordinator::Start(Draft draft) {
  auto released = [this](std::list<Member> members) {
    waiting_.merge(members, IsOlder);
    if (!waiting_.empty()) WantSchedule();
  };
  auto ended = [this](const Round* round) {
    rounds_.remove_if([round](const auto& other) { return other.get() == round; });
  };
  const uint64_t home = HomeOf(draft);
  const auto round = std::make_shared<Round>(
      Round::Parts{router_, messenger_, clock_, metrics_, stuck_}, std::move(draft.members),
      Round::Plan{std::move(draft.groups), home, draft.locking}, Round::Listener{released, ended});
  rounds_.push_back(round);
  round->Start(random_, claimant_base_);
}

void Coordinator::Claim(const routing::ShardOp& read, uint64_t gid,
                        std::span<const shard::Slot> slots) {
  wire::LoanOp claim{.kind = wire::LoanKind::kClaim, .slots = {slots.begin(), slots.end()}};
  claim.claimant =
      ClaimantAt(router_, gid, claimant_base_ + read.number, read.deadline() - clock_.Monotonic());
  ReadClaim& claimed = read_claims_[&read][gid];
  claimed.slots.insert(slots.begin(), slots.end());
  if (slots.empty()) claimed.keys = claim.keys = {.ids = KeysOf(read).ids()};
  messenger_.Send(gid, claim, nullptr);
}

void Coordinator::EndClaims(const routing::ShardOp& read) {
  const auto claims = read_claims_.extract(&read);
  if (claims.empty()) return;
  for (const auto& [gid, claimed] : claims.mapped()) {
    messenger_.Send(gid,
                    {.kind = wire::LoanKind::kRelease,
                     .claimant = {.id = claimant_base_ + read.number},
                     .slots = {claimed.slots.begin(), claimed.slots.end()},
                     .keys = claimed.keys},
                    nullptr);
  }
}

}  // namespace kdb::rounds
