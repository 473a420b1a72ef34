#include "pkg/testing/sim/member_changes.h"

#include <fmt/format.h>

#include <iterator>
#include <tuple>
#include <utility>
#include <vector>

#include "pkg/raft/conf_change.h"
#include "pkg/rpc/refusals.h"

namespace kdb::sim {
namespace {

using raftnode::Membership;
using std::chrono::milliseconds;

constexpr milliseconds kRepeatAfter{200};
constexpr size_t kMostVoters = 5;
// The window that the manual admits, on a clock that may be slow.
constexpr milliseconds kUnnoticedFor = raftnode::kNoteEndEvery * 6 / 5;

// Nobody is on the way to be a voter, or to be none.
bool IsSettled(const Membership& members) {
  return members.conf.learners.empty() && !raft::IsJoint(members.conf);
}

bool Votes(const Membership& members, const std::string& address) {
  for (const auto& [id, member] : members.members) {
    if (member.address() == address) return raft::IsVoter(members.conf, id);
  }
  return false;
}

}  // namespace

MemberChanges::MemberChanges(World& world, ServerGroup& group) : world_(world), group_(group) {}

void MemberChanges::Start() {
  members_ = raftnode::BirthMembership(*group_.servers().front()->identity().birth);
}

void MemberChanges::Stop() {
  members_ = {};
  change_.reset();
  healed_ = true;
}

void MemberChanges::Any(Random random) {
  if (!idle() || members_.members.empty()) return;
  random_ = random;
  const size_t voters = members_.conf.voters.size();
  SimServer* spare = Spare();
  const catalog::Member& member = AnyVoter();
  switch (random_.Uniform(4)) {
    case 0:
      if (spare != nullptr && voters < kMostVoters) Add(*spare, false);
      return;
    case 1:
      if (voters > 2) Remove(member);
      return;
    case 2:
      if (spare != nullptr) Replace(member, spare->address(), false);
      return;
    default:
      // Of two, neither could reach the other's new address.
      if (voters > 2) Move(member);
  }
}

void MemberChanges::LoseDisk(Random random) {
  if (!idle() || members_.conf.voters.size() < 3) return;
  random_ = random;
  const catalog::Member member = AnyVoter();
  random_.OneIn(2) ? LoseLogEnd(member) : ReplaceDisk(member);
}

void MemberChanges::LoseLogEnd(const catalog::Member& member) {
  SimServer& server = *world_.HostAt(member.address());
  const absl::StatusOr<LogPlace> place =
      FindLogEnd(server.machine().disk.files(), datadir::Paths{kDataDir}.log(), random_.OneIn(2));
  if (server.member() == nullptr || !place.ok()) return ReplaceDisk(member);
  server.machine().Thaw();
  const auto history = [&server] {
    return std::tuple(server.life(), server.running(), server.machine().stalls());
  };
  // No other change begins meanwhile.
  change_ = Change{.what = "", .call = nullptr, .done = nullptr, .must = true};
  world_.loop.After(kUnnoticedFor, [=, this, &server, before = history(), number = ++number_] {
    if (number != number_ || idle()) return;
    change_.reset();
    if (healed_) return;
    // A member that ended or stood still may not have noted that place.
    if (history() == before) server.LoseLogEnd(*place);
    ReplaceDisk(member);
  });
}

void MemberChanges::ReplaceDisk(const catalog::Member& member) {
  SimServer& server = *world_.HostAt(member.address());
  SimServer* spare = random_.OneIn(3) ? Spare() : nullptr;
  world_.trace.Note("members", "the disk of {} is lost", server.name());
  server.LoseDisk();
  world_.loop.After(milliseconds(random_.Uniform(1000)), [&server] { server.Start(); });
  Replace(member, spare == nullptr ? server.address() : spare->address(), true);
}

void MemberChanges::Insist() {
  const size_t voters = members_.conf.voters.size();
  SimServer* spare = Spare();
  if (spare != nullptr && voters < kMostVoters) return Add(*spare, true);
  if (voters > 2) Move(AnyVoter());
}

// Where a change must be carried out, a disk or an address is lost already.
SimServer* MemberChanges::Dispensable(Random random) const {
  const bool grows = !idle() && !change_->must && !change_->shrinks && !meddled_;
  const bool still = idle() && calls_ == 0;
  if (members_.conf.voters.size() < 3 || !(grows || still)) return nullptr;
  SimServer* leader = group_.leader();
  if (leader != nullptr && random.OneIn(2)) return leader;
  const raft::NodeId id = members_.conf.voters[random.Uniform(members_.conf.voters.size())];
  return world_.HostAt(members_.members.at(id).address());
}

void MemberChanges::Add(SimServer& spare, bool must) {
  Begin({.what = fmt::format("add {}", spare.address()),
         .call = [address = spare.address()](auto& keeper,
                                             auto done) { keeper.Add(address, std::move(done)); },
         .done = [address = spare.address()](const Membership& m) { return Votes(m, address); },
         .must = must});
}

void MemberChanges::Remove(const catalog::Member& member) {
  const raft::NodeId id = member.id();
  Begin({.what = fmt::format("remove member {}", id),
         .call = [id](auto& keeper, auto done) { keeper.Remove(id, std::move(done)); },
         .done = [id](const Membership& m) { return !m.members.contains(id); },
         .shrinks = true});
}

void MemberChanges::Replace(const catalog::Member& member, const std::string& by, bool must) {
  const raft::NodeId id = member.id();
  Begin({.what = fmt::format("replace member {} by {}", id, by),
         .call = [id, by](auto& keeper, auto done) { keeper.Replace(id, by, std::move(done)); },
         .done = [id, by](const Membership& m) { return !m.members.contains(id) && Votes(m, by); },
         .must = must});
}

void MemberChanges::Move(const catalog::Member& member) {
  const raft::NodeId id = member.id();
  SimServer& server = *world_.HostAt(member.address());
  server.Move();
  Begin({.what = fmt::format("member {} is at {} now", id, server.address()),
         .call = [id, &server](auto& keeper,
                               auto done) { keeper.Update(id, server.address(), std::move(done)); },
         .done = [&server](const Membership& m) { return Votes(m, server.address()); },
         .must = true});
}

void MemberChanges::Begin(Change change) {
  world_.trace.Note("members", "{}", change.what);
  change_ = std::move(change);
  meddled_ = false;
  Try(++number_);
}

void MemberChanges::Try(uint64_t number) {
  if (number != number_ || idle()) return;
  world_.loop.After(kRepeatAfter, [this, number] { Try(number); });
  SimServer* leader = group_.leader();
  // What a call before came to is in the answer to the next.
  if (leader == nullptr || calls_ > 0) return;
  if (!change_->must && random_.OneIn(4)) return Meddle(*leader);
  ++calls_;
  change_->call(leader->member()->keeper(), [this, leader](const auto& result) {
    --calls_;
    const absl::Status& status = result.status();
    const bool refused = absl::IsFailedPrecondition(status) || absl::IsNotFound(status);
    if (!result.ok() && (!refused || !rpc::LeaderOf(status).empty())) return;
    const auto now = leader->member()->keeper().Members();
    if (now.ok()) OnAnswer(now->membership, status);
  });
}

void MemberChanges::Meddle(SimServer& leader) {
  auto done = [this](const auto&) { --calls_; };
  member::MemberKeeper& keeper = leader.member()->keeper();
  SimServer* spare = Spare();
  meddled_ = true;
  calls_ += 2;
  change_->call(keeper, done);
  if (spare != nullptr) return keeper.Add(spare->address(), done);
  keeper.Remove(AnyVoter().id(), done);
}

void MemberChanges::OnAnswer(const Membership& now, const absl::Status& status) {
  if (idle() || change_->done == nullptr || !IsSettled(now)) return;
  const bool done = change_->done(now);
  if (!done && (status.ok() || change_->must)) return;
  world_.trace.Note("members", "{}: {}", raftnode::Describe(now),
                    done ? "done" : status.ToString());
  if (done) ++world_.changes;
  members_ = now;
  change_.reset();
  EmptyRemoved();
}

void MemberChanges::EmptyRemoved() {
  for (const auto& server : group_.servers()) {
    const std::optional<catalog::Member> self = server->identity().self();
    const bool removed = self.has_value() && self->id() <= members_.highest_id &&
                         !members_.members.contains(self->id());
    if (!removed) continue;
    world_.loop.After(milliseconds(random_.Uniform(3000)),
                      [this, server = server.get(), uuid = server->identity().uuid] {
                        if (healed_ || server->identity().uuid != uuid) return;
                        server->LoseDisk();
                        server->Start();
                      });
  }
}

SimServer* MemberChanges::Spare() {
  std::vector<SimServer*> spares;
  for (const auto& server : group_.servers()) {
    if (server->running() && !server->identity().birth.has_value()) spares.push_back(server.get());
  }
  return spares.empty() ? nullptr : spares[random_.Uniform(spares.size())];
}

const catalog::Member& MemberChanges::AnyVoter() {
  const auto& voters = members_.conf.voters;
  return members_.members.at(voters[random_.Uniform(voters.size())]);
}

}  // namespace kdb::sim
