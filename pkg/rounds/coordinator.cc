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

// The slots and the clients of some ops. Ops that share either keep their order.
class Coordinator::Footprint {
 public:
  void Add(const Member& member) {
    slots_ |= member.slots;
    AddClient(member);
  }
  void AddClient(const Member& member) { clients_.insert(member.op->client); }
  bool HasClient(const Member& member) const { return clients_.contains(member.op->client); }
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
  Footprint footprint;
  size_t bytes = 0;
  size_t max_ops = kMaxOps;

  bool Meets(const Member& member) const {
    return footprint.HasSlot(member) || footprint.HasClient(member);
  }
  bool HasRoomFor(const Member& member) const {
    const size_t slots = (footprint.slots() | member.slots).count();
    return members.empty() || (members.size() < std::min(max_ops, member.max_company) &&
                               slots <= std::max(kMaxSlots, footprint.slots().count()) &&
                               bytes + member.op->bytes() <= kMaxBytes);
  }
  void Add(Member member, const std::vector<uint64_t>& its_groups) {
    std::vector<uint64_t> all;
    std::ranges::set_union(groups, its_groups, std::back_inserter(all));
    groups = std::move(all);
    footprint.Add(member);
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
  member.strays = op.strays;
  if (op.overtaken != nullptr) member.max_company = 1;
  for (const shard::Slot slot : op.slots) member.slots.set(slot);
  if (op.strays) scripts_.NoteStrayed(op);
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
  Footprint ahead;
  for (const auto& round : rounds_) {
    if (round->released()) continue;
    for (const Member& member : round->members()) ahead.Add(member);
  }
  const Clock::Duration now = clock_.Monotonic();
  const SlotSet resting = stuck_.Resting(now);
  std::vector<Draft> drafts;
  std::vector<std::pair<routing::ShardOp*, std::string>> refused;  // with their replies
  for (auto next = waiting_.begin(); next != waiting_.end();) {
    const auto member = next++;
    if (member->op->unwanted()) {
      router_.LeaveRound(*member->op);
      waiting_.erase(member);
      continue;
    }
    if (ahead.HasClient(*member)) continue;
    const std::vector<uint64_t> groups = GroupsOf(*member);
    if (const uint64_t lost = FindAbandoned(router_, groups); lost != 0) {
      refused.emplace_back(member->op, routing::RescueReply(lost));
      waiting_.erase(member);
      continue;
    }
    const bool rests = member->not_before > now || (member->slots & resting).any();
    const Readiness readiness = rests ? kWaits : Check(groups);
    if (std::string reply = readiness == kReady ? CheckLevels(*member->op, groups) : "";
        !reply.empty()) {
      refused.emplace_back(member->op, std::move(reply));
      waiting_.erase(member);
      continue;
    }
    Draft* draft = nullptr;
    if (readiness == kReady && !ahead.HasSlot(*member)) draft = DraftFor(*member, groups, drafts);
    if (readiness == kTooOld) {
      refused.emplace_back(member->op, kOldLevelReply);
    } else if (draft != nullptr) {
      draft->Add(std::move(*member), groups);
    } else {
      readiness == kReady ? ahead.Add(*member) : ahead.AddClient(*member);
      continue;
    }
    waiting_.erase(member);
  }
  for (Draft& draft : drafts) Start(std::move(draft));
  for (const auto& [op, reply] : refused) {
    router_.EndRound(*op, 0, {.code = wire::ResultCode::kFailed, .reply = reply});
  }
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
Coordinator::Readiness Coordinator::Check(const std::vector<uint64_t>& groups) {
  Readiness readiness = kReady;
  for (const uint64_t gid : groups) {
    const routing::GroupView view = router_.ViewOf(gid);
    if (view.lends()) continue;
    // A group of the first release answers no greeting.
    if (view.level_known && (view.has_leader ? view.level < kLoanLevel : view.level == 0)) {
      return kTooOld;
    }
    readiness = kWaits;
    Greet(gid);
  }
  return readiness;
}

std::string Coordinator::CheckLevels(const routing::ShardOp& op,
                                     const std::vector<uint64_t>& groups) {
  for (const uint64_t gid : groups) {
    const uint32_t level = router_.ViewOf(gid).level;
    const redis::Command* later = routing::CommandAbove(op, level);
    if (later == nullptr) continue;
    Greet(gid);  // its level may have risen
    return routing::UpgradeReply(*later, level, gid);
  }
  return {};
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
  if (draft != drafts.end()) return draft->HasRoomFor(member) ? &*draft : nullptr;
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
      Round::Parts{router_, messenger_, clock_, metrics_, scripts_, stuck_},
      std::move(draft.members), std::move(draft.groups), Round::Listener{released, ended});
  rounds_.push_back(round);
  round->Start(random_, claimant_base_);
}

void Coordinator::Claim(const routing::ShardOp& read, uint64_t gid,
                        std::span<const shard::Slot> slots) {
  wire::LoanOp claim{.kind = wire::LoanKind::kClaim, .slots = {slots.begin(), slots.end()}};
  claim.claimant =
      ClaimantAt(router_, gid, claimant_base_ + read.number, read.deadline - clock_.Monotonic());
  std::set<shard::Slot>& claimed = read_claims_[read.number][gid];
  claimed.insert(slots.begin(), slots.end());
  messenger_.Send(gid, claim, nullptr);
}

void Coordinator::EndClaims(const routing::ShardOp& read) {
  const auto claims = read_claims_.extract(read.number);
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
