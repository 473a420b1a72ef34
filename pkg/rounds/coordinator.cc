#include "pkg/rounds/coordinator.h"

#include <algorithm>
#include <iterator>
#include <string>

#include "absl/container/flat_hash_set.h"
#include "pkg/base/apply_levels.h"
#include "pkg/redis/table/internal_commands.h"
#include "pkg/rounds/round_errors.h"
#include "pkg/routing/op_keys.h"

namespace kdb::rounds {
namespace {

// While ops wait, their pauses end, their groups get leaders, or their deadlines pass.
constexpr auto kLookEvery = std::chrono::milliseconds(5);
// Then an op borrows all slots, and nothing that it misses can be refused.
constexpr uint32_t kRestartsBeforeAllSlots = 7;

bool IsOlder(const Member& a, const Member& b) { return a.op->number < b.op->number; }

}  // namespace

// The slots and the clients of some ops. Ops that share either share a round, or take turns.
class Coordinator::Company {
 public:
  void Add(const Member& member) {
    slots_ |= member.slots;
    AddClient(member);
  }
  void AddClient(const Member& member) { clients_.insert(member.op->client.get()); }
  bool HasClient(const Member& member) const { return clients_.contains(member.op->client.get()); }
  bool HasSlot(const Member& member) const { return (slots_ & member.slots).any(); }
  const SlotSet& slots() const { return slots_; }

 private:
  SlotSet slots_;
  absl::flat_hash_set<const routing::ClientState*> clients_;
};

// A round that has not started.
struct Coordinator::Draft {
  std::vector<uint64_t> groups;
  std::list<Member> members;
  Company company;
  size_t bytes = 0;
  size_t max_ops = kMaxOps;
  bool chained = false;  // the order of two of its ops needs kOrderLevel

  bool Meets(const Member& member) const {
    return company.HasSlot(member) || company.HasClient(member);
  }
  bool IsChainedWith(const Member& member) const {
    return chained || (company.HasClient(member) && member.op->order->NeedsChain(*member.op));
  }
  bool HasRoomFor(const Member& member) const {
    const size_t slots = (company.slots() | member.slots).count();
    return members.empty() || (members.size() < std::min(max_ops, member.max_company) &&
                               slots <= std::max(kMaxSlots, company.slots().count()) &&
                               bytes + member.op->bytes() <= kMaxBytes);
  }
  void Add(Member member, const std::vector<uint64_t>& its_groups) {
    std::vector<uint64_t> all;
    std::ranges::set_union(groups, its_groups, std::back_inserter(all));
    groups = std::move(all);
    chained = IsChainedWith(member);
    company.Add(member);
    bytes += member.op->bytes();
    max_ops = std::min(max_ops, member.max_company);
    members.push_back(std::move(member));
  }
};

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
  Member member;
  member.op = &op;
  member.strays = op.crossing == routing::Crossing::kStrays;
  for (const shard::Slot slot : op.slots) member.slots.set(slot);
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

// An op that waits for a slot keeps younger ops from its slots. One that waits for a leader does
// not, or a group that is down would hold up the others.
void Coordinator::Schedule() {
  Company ahead;
  for (const auto& round : rounds_) {
    if (round->released()) continue;
    for (const Member& member : round->members()) ahead.Add(member);
  }
  const Clock::Duration now = clock_.Monotonic();
  const SlotSet resting = stuck_.Resting(now);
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
    if (std::optional<routing::Reply> reply = Refusal(op, groups)) {
      ahead.AddClient(*member);  // the router may still send the op another way
      refused.emplace_back(&op, *std::move(reply));
      waiting_.erase(member);
    } else if (member->not_before > now || !IsReady(*member, groups, resting)) {
      ahead.AddClient(*member);
    } else if (Draft* draft =
                   ahead.HasSlot(*member) ? nullptr : DraftFor(*member, groups, drafts)) {
      draft->Add(std::move(*member), groups);
      waiting_.erase(member);
    } else {
      ahead.Add(*member);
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

// No lender may be above its home. So an op that may need any slot runs at the highest live group.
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

// No round starts while one of its groups has no leader: it would keep the others' slots.
bool Coordinator::IsReady(const Member& member, const std::vector<uint64_t>& groups,
                          const SlotSet& resting) {
  using routing::Awaited;
  std::optional<Awaited> obstacle;
  for (const uint64_t gid : groups) {
    if (router_.ViewOf(gid).lends()) continue;
    obstacle = Awaited::kRoundLeader;
    Greet(gid);
  }
  if (!obstacle && (member.slots & resting).any()) obstacle = Awaited::kRoundSlots;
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
    // A group of the first release answers no greeting.
    if (view.level_known && (view.has_leader ? view.level < kLoanLevel : view.level == 0)) {
      return Reply(std::string(kOldLevelReply), ReplyKind::kNoRound);
    }
    const redis::Command* later = view.lends() ? routing::CommandAbove(op, view.level) : nullptr;
    if (later == nullptr) continue;
    Greet(gid);  // its level may have risen
    return Reply(routing::UpgradeReply(*later, view.level, gid), ReplyKind::kNeedsUpgrade);
  }
  return std::nullopt;
}

// Any answer tells the router the group's leader, level and log time.
void Coordinator::Greet(uint64_t gid) {
  if (gid == 0 || !greetings_->insert(gid).second) return;
  router_.SubmitToLeader(
      gid, redis::kKdbEvents, {redis::kKdbEvents.name},
      [this, gid, greetings = std::weak_ptr(greetings_)](const std::string& reply) {
        if (greetings.expired()) return;
        greetings_->erase(gid);
        if (!reply.starts_with('-')) WantSchedule();
      });
}

bool Coordinator::AnyBelowOrderLevel(const std::vector<uint64_t>& groups) const {
  return std::ranges::any_of(
      groups, [this](uint64_t gid) { return router_.ViewOf(gid).level < kOrderLevel; });
}

// An op joins the round that it would otherwise have to wait for. There is only one round at a time
// for each set of groups, so that rounds grow with the load.
Coordinator::Draft* Coordinator::DraftFor(const Member& member, const std::vector<uint64_t>& groups,
                                          std::vector<Draft>& drafts) const {
  auto meets = [&member](const Draft& draft) { return draft.Meets(member); };
  auto draft = std::ranges::find_if(drafts, meets);
  if (draft == drafts.end()) {
    draft = std::ranges::find(drafts, groups, &Draft::groups);
  } else if (std::any_of(std::next(draft), drafts.end(), meets)) {
    return nullptr;
  }
  if (draft != drafts.end()) {
    const bool loses_order = draft->IsChainedWith(member) &&
                             (AnyBelowOrderLevel(groups) || AnyBelowOrderLevel(draft->groups));
    return draft->HasRoomFor(member) && !loses_order ? &*draft : nullptr;
  }
  auto runs = [&groups](const auto& round) {
    return !round->released() && round->groups() == groups;
  };
  return std::ranges::any_of(rounds_, runs) ? nullptr : &drafts.emplace_back();
}

void Coordinator::Start(Draft draft) {
  auto released = [this](std::list<Member> members) {
    waiting_.merge(members, IsOlder);
    if (!waiting_.empty()) WantSchedule();
  };
  auto ended = [this](const Round* round) {
    rounds_.remove_if([round](const auto& other) { return other.get() == round; });
  };
  const auto round = std::make_shared<Round>(
      Round::Parts{router_, messenger_, clock_, metrics_, stuck_}, std::move(draft.members),
      std::move(draft.groups), Round::Listener{released, ended});
  rounds_.push_back(round);
  round->Start(random_, claimant_base_);
}

void Coordinator::Claim(const routing::ShardOp& read, uint64_t gid,
                        std::span<const shard::Slot> slots) {
  wire::LoanOp claim{.kind = wire::LoanKind::kClaim, .slots = {slots.begin(), slots.end()}};
  claim.claimant =
      ClaimantAt(router_, gid, claimant_base_ + read.number, read.deadline - clock_.Monotonic());
  std::set<shard::Slot>& claimed = read_claims_[&read][gid];
  claimed.insert(slots.begin(), slots.end());
  messenger_.Send(gid, claim, nullptr);
}

void Coordinator::EndClaims(const routing::ShardOp& read) {
  const auto claims = read_claims_.extract(&read);
  if (claims.empty()) return;
  for (const auto& [gid, slots] : claims.mapped()) {
    messenger_.Send(gid,
                    {.kind = wire::LoanKind::kRelease,
                     .claimant = {.id = claimant_base_ + read.number},
                     .slots = {slots.begin(), slots.end()}},
                    nullptr);
  }
}

}  // namespace kdb::rounds
