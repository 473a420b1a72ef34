#include "operator/simulation/servers.h"

#include <algorithm>

#include "operator/tasks/roster.h"
#include "pkg/base/status.h"
#include "pkg/shard/feature_versions.h"
#include "pkg/shard/group_state.h"

namespace kdb::simulation {
namespace {

bool IsVoter(const catalog::Member& member) { return member.role() == catalog::Member::VOTER; }

// A log grows by a hundred entries a second.
uint64_t IndexAt(int64_t time_ms) { return static_cast<uint64_t>(time_ms / 10); }

template <typename Predicate>
void EraseMembers(catalog::Group& group, Predicate predicate) {
  auto& members = *group.mutable_members();
  members.erase(std::remove_if(members.begin(), members.end(), predicate), members.end());
}

}  // namespace

const Volume* Servers::At(const std::string& address) const {
  const auto found = running.find(address);
  return found == running.end() ? nullptr : &volumes.at(found->second);
}

bool Servers::Runs(const catalog::Member& member) const {
  const auto found = running.find(member.address());
  return found != running.end() && found->second == member.uuid();
}

bool Servers::IsReady(const std::string& address) const {
  const Volume* volume = At(address);
  if (volume == nullptr || volume->member == 0 || !HasLeader(volume->gid)) return false;
  return std::ranges::any_of(Find(volume->gid)->members(), [&](const catalog::Member& member) {
    return member.id() == volume->member && IsVoter(member);
  });
}

bool Servers::HasLeader(uint64_t gid) const {
  const catalog::Group* group = Find(gid);
  if (group == nullptr || !shard::HasJoined(*group)) return false;
  return std::ranges::any_of(group->members(), [&](const catalog::Member& member) {
    return member.id() == groups.at(gid).leader && Runs(member);
  });
}

bool Servers::MetaAnswers() const {
  return std::ranges::any_of(running, [&](const auto& server) {
    return volumes.at(server.second).member != 0 && volumes.at(server.second).gid == 0;
  });
}

bool Servers::ShardAnswers() const {
  return std::ranges::any_of(
      running, [&](const auto& server) { return volumes.at(server.second).gid != 0; });
}

bool Servers::AllSlotsAreServed() const {
  return !catalog.slots().empty() &&
         std::ranges::all_of(tasks::SlotOwners(catalog),
                             [&](uint64_t gid) { return HasLeader(gid); });
}

catalog::Group* Servers::Find(uint64_t gid) {
  return const_cast<catalog::Group*>(std::as_const(*this).Find(gid));
}

const catalog::Group* Servers::Find(uint64_t gid) const {
  if (gid == 0) return catalog.has_meta() ? &catalog.meta() : nullptr;
  const auto found = std::ranges::find(catalog.groups(), gid, &catalog::Group::gid);
  return found == catalog.groups().end() ? nullptr : &*found;
}

absl::StatusOr<shardpb::StatusReply> Servers::Status(const std::string& address) const {
  const Volume* volume = At(address);
  if (volume == nullptr) return absl::UnavailableError("no answer");
  shardpb::StatusReply reply;
  reply.set_uuid(running.at(address));
  reply.set_role("passive");
  if (volume->member == 0) return reply;
  const bool leads = HasLeader(volume->gid) && groups.at(volume->gid).leader == volume->member;
  reply.set_cluster_id(kClusterId);
  reply.set_gid(volume->gid);
  reply.set_member_id(volume->member);
  if (volume->gid == 0) reply.set_unproven_address(unproven_meta_address);
  reply.set_known_apply_level(shard::kFinalized.OfGroup(volume->gid));
  if (volume->gid != 0) reply.set_apply_level(shard::kFinalized.groups);
  reply.set_term(volume->term);
  reply.set_last_index(IndexAt(volume->whole_until_ms));
  reply.set_bytes(volume->gid == 0 ? 0 : kGroupBytes);
  reply.set_applied(reply.last_index());
  reply.set_role(leads ? "leader" : "follower");
  if (!leads) return reply;
  for (const catalog::Member& member : Find(volume->gid)->members()) {
    shardpb::MemberStatus& progress = *reply.add_progress();
    progress.set_id(member.id());
    progress.set_active(Runs(member));
    progress.set_learner(!IsVoter(member));
    if (Runs(member)) progress.set_match(IndexAt(At(member.address())->whole_until_ms));
  }
  return reply;
}

absl::StatusOr<rescuepb::ServerState> Servers::Inspect(const std::string& address) const {
  KDB_ASSIGN_OR_RETURN(const shardpb::StatusReply status, Status(address));
  rescuepb::ServerState state;
  state.set_uuid(status.uuid());
  state.set_cluster_id(status.cluster_id());
  state.set_gid(status.gid());
  state.set_member_id(status.member_id());
  state.add_voters(status.member_id());
  state.set_running(status.member_id() != 0);
  state.set_last_term(status.term());
  state.set_last_index(status.last_index());
  state.set_whole_until_ms(At(address)->whole_until_ms);
  return state;
}

absl::Status Servers::CheckEmpty(const std::string& address) const {
  const Volume* volume = At(address);
  if (volume == nullptr) return absl::UnavailableError(address + " does not answer");
  return volume->member == 0 ? absl::OkStatus()
                             : absl::FailedPreconditionError(address + " has data");
}

void Servers::Admit(catalog::Group& group, const std::string& address, catalog::Member::Role role) {
  catalog::Member& member = *group.add_members();
  member.set_id(++last_member_);
  member.set_address(address);
  member.set_uuid(running.at(address));
  member.set_role(role);
  volumes.at(member.uuid()) = {
      .gid = group.gid(), .member = member.id(), .whole_until_ms = IsVoter(member) ? now_ms_ : 0};
}

absl::Status Servers::Found(uint64_t gid, const std::vector<std::string>& addresses) {
  if (gid != 0 && Find(gid) != nullptr) return absl::OkStatus();
  if (moves.IsRetired(gid)) return absl::FailedPreconditionError("ids are never reused");
  for (const std::string& address : addresses) KDB_RETURN_IF_ERROR(CheckEmpty(address));
  catalog.set_cluster_id(kClusterId);
  catalog.set_apply_level(shard::kFinalized.meta);
  catalog::Group& group = gid == 0 ? *catalog.mutable_meta() : *catalog.add_groups();
  group.Clear();
  group.set_gid(gid);
  group.set_state(catalog::Group::JOINED);
  for (const std::string& address : addresses) Admit(group, address, catalog::Member::VOTER);
  groups[gid] = {.written_ms = now_ms_};
  return absl::OkStatus();
}

absl::Status Servers::AddLearner(uint64_t gid, const std::string& address, uint64_t replaces) {
  if (!HasLeader(gid)) return absl::UnavailableError("the group has no leader");
  KDB_RETURN_IF_ERROR(CheckEmpty(address));
  catalog::Group& group = *Find(gid);
  EraseMembers(group, [&](const catalog::Member& member) {
    return !IsVoter(member) && member.address() == address;
  });
  Admit(group, address, catalog::Member::LEARNER);
  group.mutable_members()->rbegin()->set_replaces(replaces);
  return absl::OkStatus();
}

absl::Status Servers::Remove(uint64_t gid, uint64_t member) {
  if (!HasLeader(gid)) return absl::UnavailableError("the group has no leader");
  EraseMembers(*Find(gid), [&](const catalog::Member& other) { return other.id() == member; });
  return absl::OkStatus();
}

absl::Status Servers::HandOver(uint64_t gid, uint64_t to) {
  if (!HasLeader(gid)) return absl::UnavailableError("the group has no leader");
  transfers += to != 0 ? 1 : 0;
  Leadership& leadership = groups.at(gid);
  for (const catalog::Member& member : Find(gid)->members()) {
    const bool wanted = to == 0 ? member.id() != leadership.leader : member.id() == to;
    if (!wanted || !IsVoter(member) || !Runs(member)) continue;
    leadership.leader = member.id();
    ++leadership.term;
    break;
  }
  return absl::OkStatus();
}

bool Servers::Elect(const catalog::Group& group) {
  Leadership& leadership = groups.at(group.gid());
  int voters = 0, present = 0;
  const catalog::Member* best = nullptr;
  const auto rank = [&](const catalog::Member& member) {
    return std::pair(At(member.address())->whole_until_ms, member.id() == leadership.leader);
  };
  for (const catalog::Member& member : group.members()) {
    voters += IsVoter(member) ? 1 : 0;
    if (!IsVoter(member) || !Runs(member)) continue;
    ++present;
    if (best == nullptr || rank(member) > rank(*best)) best = &member;
  }
  const uint64_t leader = shard::HasJoined(group) && 2 * present > voters ? best->id() : 0;
  if (leader == leadership.leader) return false;
  leadership.leader = leader;
  leadership.term += leader != 0 ? 1 : 0;
  return true;
}

// A learner gets its copy in one step, and votes in the next.
bool Servers::PromoteLearner(catalog::Group& group) {
  for (catalog::Member& member : *group.mutable_members()) {
    if (IsVoter(member) || !Runs(member)) continue;
    if (At(member.address())->whole_until_ms == 0) return true;
    member.set_role(catalog::Member::VOTER);
    EraseMembers(group, [old = member.replaces()](const auto& other) { return other.id() == old; });
    return true;
  }
  return false;
}

void Servers::Replicate(const catalog::Group& group, bool clients_write) {
  Leadership& leadership = groups.at(group.gid());
  if (clients_write) leadership.written_ms = now_ms_;
  for (const catalog::Member& member : group.members()) {
    if (!Runs(member)) continue;
    volumes.at(member.uuid()).term = leadership.term;
    volumes.at(member.uuid()).whole_until_ms = leadership.written_ms;
  }
}

bool Servers::MoveSlots() {
  if (!HasLeader(0) || catalog.has_rescue()) return false;
  if (!catalog.plan_due() && !catalog.moves().empty()) {
    const catalog::Move& move = *catalog.moves().rbegin();
    if (!HasLeader(move.from()) || !HasLeader(move.to())) return false;
    Replicate(*Find(move.to()), /*clients_write=*/true);
  }
  const std::string before = catalog.SerializeAsString();
  moves.Step();
  return catalog.SerializeAsString() != before;
}

bool Servers::Step(int64_t now_ms, bool clients_write) {
  now_ms_ = now_ms;
  bool changed = false;
  for (auto& [gid, leadership] : groups) {
    catalog::Group* group = Find(gid);
    if (group == nullptr) continue;
    changed |= Elect(*group);
    if (leadership.leader == 0) continue;
    if (HasLeader(0)) group->set_leader_term(leadership.term);
    changed |= PromoteLearner(*group);
    Replicate(*group, clients_write);
  }
  return MoveSlots() || changed;
}

}  // namespace kdb::simulation
