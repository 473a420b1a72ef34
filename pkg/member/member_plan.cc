#include "pkg/member/member_plan.h"

#include <fmt/format.h>

#include <string_view>
#include <utility>

#include "pkg/base/host_port.h"
#include "pkg/base/status.h"
#include "pkg/datadir/identity.h"
#include "pkg/member/catch_up.h"
#include "pkg/raft/conf_change.h"
#include "pkg/shard/group_name.h"

namespace kdb::member {
namespace {

using raft::ConfChangeKind;
using raft::NodeId;

template <typename... Args>
absl::Status Refuse(fmt::format_string<Args...> why, Args&&... args) {
  return absl::FailedPreconditionError(fmt::format(why, std::forward<Args>(args)...));
}

const catalog::Member* FindByUuid(const raftnode::Membership& membership, std::string_view uuid) {
  for (const auto& [_, member] : membership.members) {
    if (member.uuid() == uuid) return &member;
  }
  return nullptr;
}

const catalog::Member* FindByAddress(const raftnode::Membership& membership,
                                     std::string_view address) {
  for (const auto& [_, member] : membership.members) {
    if (member.address() == address) return &member;
  }
  return nullptr;
}

absl::Status CheckKnown(const Situation& now, NodeId id) {
  const raftnode::Membership& m = now.membership;
  if (m.members.contains(id)) return absl::OkStatus();
  const std::string name = shard::GroupName(now.gid);
  std::vector<NodeId> ids;
  for (const auto& [known, _] : m.members) ids.push_back(known);
  const bool was = id != raft::kNoNode && id <= m.highest_id;
  return absl::NotFoundError(fmt::format("{} has no member {}{}: its members are {}", name, id,
                                         was ? " any more" : "", fmt::join(ids, ",")));
}

// One change at a time: also not while a learner is on its way to be a voter.
absl::Status CheckNoChange(const Situation& now) {
  if (raft::IsJoint(now.membership.conf)) {
    return Refuse("a membership change of {} is in progress: retry the call when it is done",
                  shard::GroupName(now.gid));
  }
  for (NodeId id : now.membership.conf.learners) {
    return Refuse(
        "member {} of {} is being added: wait until it is a voter, or remove it, before the next "
        "change",
        id, shard::GroupName(now.gid));
  }
  return absl::OkStatus();
}

absl::Status CheckAddressFree(const Situation& now, const std::string& address) {
  const catalog::Member* there = FindByAddress(now.membership, address);
  if (there == nullptr) return absl::OkStatus();
  return Refuse("{} is the address of member {} of {}: use another address, or replace that member",
                address, there->id(), shard::GroupName(now.gid));
}

// Any other than `id` that is at a loopback address, or that is not; null: there is none.
const catalog::Member* FindOther(const Situation& now, NodeId id, bool loopback) {
  for (const auto& [other, member] : now.membership.members) {
    if (other != id && IsLoopback(member.address()) == loopback) return &member;
  }
  return nullptr;
}

// The members of other hosts would look for it at home.
absl::Status CheckReachable(const Situation& now, NodeId id, const std::string& address) {
  const catalog::Member* other = FindOther(now, id, /*loopback=*/false);
  if (!IsLoopback(address) || other == nullptr) return absl::OkStatus();
  return Refuse(
      "{} is a loopback address, but member {} of {} is at {}: use an address that other hosts can "
      "reach",
      address, other->id(), shard::GroupName(now.gid), other->address());
}

// Beside loopback addresses it would be the newcomer that finds nobody else.
absl::Status CheckReachesOthers(const Situation& now, NodeId replaced, const std::string& address) {
  KDB_RETURN_IF_ERROR(CheckReachable(now, replaced, address));
  const catalog::Member* other = FindOther(now, replaced, /*loopback=*/true);
  if (IsLoopback(address) || other == nullptr) return absl::OkStatus();
  return Refuse(
      "member {} of {} is at {}, which only its own host can reach: update that member's address "
      "first",
      other->id(), shard::GroupName(now.gid), other->address());
}

absl::Status KnownElsewhere(const Situation& now, const std::string& address,
                            const catalog::Member& member) {
  KDB_RETURN_IF_ERROR(CheckReachable(now, member.id(), address));
  return Refuse(
      "the server at {} is member {} of {}, which is registered at {}: update that member's "
      "address",
      address, member.id(), shard::GroupName(now.gid), member.address());
}

absl::Status CheckAnswers(const std::string& address, const absl::Status& heard) {
  if (heard.ok()) return absl::OkStatus();
  return Refuse("the server at {} does not answer: start it first; nothing was changed ({})",
                address, std::string(heard.message()));
}

absl::Status Silent(const Situation& now, const catalog::Member& member) {
  return Refuse("member {} of {} at {} does not answer: start its server, then retry the call",
                member.id(), shard::GroupName(now.gid), member.address());
}

absl::Status CheckProgram(uint64_t gid, const std::string& address, std::string_view program) {
  const std::string_view right =
      datadir::ProgramOf(gid == 0 ? datadir::ServerKind::kMeta : datadir::ServerKind::kKv);
  if (program == right) return absl::OkStatus();
  return Refuse("the server at {} is a {}: use a {}, which {} requires", address, program, right,
                shard::GroupName(gid));
}

// As CheckPassive, of one that is no member here.
absl::Status CheckNewcomer(const Situation& now, const std::string& address,
                           const Newcomer& server) {
  if (server.cluster_id == now.cluster_id && server.gid == now.gid) {
    return Refuse(
        "the directory at {} belonged to member {} of this group, which was removed: ids are never "
        "reused; start the server on an empty directory",
        address, server.member_id);
  }
  return CheckPassive(now.cluster_id, now.gid, address, server);
}

Plan AddLearner(const Situation& now, const std::string& address, const Newcomer& server,
                NodeId replaces) {
  catalog::Member member;
  member.set_id(now.membership.highest_id + 1);
  member.set_uuid(server.uuid);
  member.set_address(address);
  member.set_role(catalog::Member::LEARNER);
  member.set_replaces(replaces);
  return {member.id(), raft::ConfChange{{{ConfChangeKind::kAddLearner, member.id()}},
                                        raftnode::EncodeMember(member)}};
}

// The leader hears of it, it has not lost what it acknowledged, and it is not stuck.
bool IsWell(const raft::RaftStatus& status, NodeId id) {
  if (id == status.id) return true;
  const raft::ProgressStatus* p = FindProgress(status, id);
  return p != nullptr && p->recent_active && !p->suspect && !p->stuck &&
         p->vitals.sickness != raft::Sickness::kStuck;
}

// Writes that need this member are neither held up nor refused.
bool KeepsUp(const raft::RaftStatus& status, NodeId id) {
  const raft::ProgressStatus* p = FindProgress(status, id);
  return p != nullptr && IsWell(status, id) && !p->disk_full &&
         p->state != raft::ProgressState::kSnapshot &&
         p->match + CatchUp::kMaxLag >= status.last_index;
}

// As raftnode::GroupRoom has it: of one that is silent nothing else is known.
bool HasRoom(const raft::RaftStatus& status, NodeId id) {
  const raft::ProgressStatus* p = FindProgress(status, id);
  return p == nullptr || !p->disk_full;
}

// What a majority is to be, and what to do with those who are not.
struct Condition {
  bool (*holds)(const raft::RaftStatus&, NodeId);
  std::string_view text;
  std::string_view remedy;
};
constexpr Condition kWell{IsWell, "are healthy", "replace or restart"};
constexpr Condition kKeepUp{KeepsUp, "keep up and have room on their disks",
                            "wait for, make room on, or replace"};
constexpr Condition kHaveRoom{HasRoom, "have room on their disks", "make room on, or replace"};

// It holds for more than half of the voters, by the old ones and by the new while both count.
absl::Status CheckQuorum(const Situation& now, const raft::ConfState& conf,
                         const Condition& condition) {
  for (const std::vector<NodeId>* half : {&conf.voters, &conf.voters_outgoing}) {
    std::vector<NodeId> others;
    for (NodeId id : *half) {
      if (!condition.holds(now.status, id)) others.push_back(id);
    }
    if (half->empty() || 2 * others.size() < half->size()) continue;
    return Refuse(
        "the voters of {} would be {}, but only {} of these {} {}, which is not a majority: {} "
        "member {} first",
        shard::GroupName(now.gid), fmt::join(*half, ","), half->size() - others.size(),
        half->size(), condition.text, condition.remedy, fmt::join(others, ","));
  }
  return absl::OkStatus();
}

// After the change, and on the way to it.
absl::Status CheckQuorum(const Situation& now, const raft::ConfChange& change,
                         const Condition& condition) {
  const absl::StatusOr<raft::ConfState> after = raft::Changed(now.membership.conf, change);
  if (!after.ok()) return Refuse("{}", std::string(after.status().message()));
  return CheckQuorum(now, *after, condition);
}

// A quarantined member that still votes has no state, and shows as cordoned.
absl::Status CheckOneMayLead(const Situation& now, NodeId removed) {
  for (NodeId id : now.membership.conf.voters) {
    const raft::ProgressStatus* p = FindProgress(now.status, id);
    if (id != removed && (p == nullptr || !p->cordoned)) return absl::OkStatus();
  }
  return Refuse(
      "all other voters of {} are cordoned or quarantined: uncordon or replace one before you "
      "remove member {}",
      shard::GroupName(now.gid), removed);
}

// A replacement needs both majorities for a while: not at the cost of a voter that is well while
// another is not.
absl::Status CheckWorthReplacing(const Situation& now, NodeId id) {
  if (!IsWell(now.status, id)) return absl::OkStatus();
  for (NodeId other : now.membership.conf.voters) {
    if (other == id || IsWell(now.status, other)) continue;
    return Refuse(
        "member {} of {} is healthy, but member {} is not: replace or restart the unhealthy one "
        "first",
        id, shard::GroupName(now.gid), other);
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status CheckPassive(const std::string& cluster_id, uint64_t gid, const std::string& address,
                          const Newcomer& server) {
  KDB_RETURN_IF_ERROR(CheckProgram(gid, address, server.program));
  if (!server.cluster_id.empty()) {
    return Refuse(
        "the server at {} is member {} of {} of cluster {}: use one that is in no group. To bring "
        "back a wiped server, run kdbctl member replace; a removed one needs an empty directory",
        address, server.member_id, shard::GroupName(server.gid), server.cluster_id);
  }
  if (!cluster_id.empty() && !server.follows.empty() && server.follows != cluster_id) {
    return Refuse("the server at {} follows cluster {}, not {}: correct its meta servers", address,
                  server.follows, cluster_id);
  }
  return absl::OkStatus();
}

const raft::ProgressStatus* FindProgress(const raft::RaftStatus& status, NodeId id) {
  for (const raft::ProgressStatus& p : status.progress) {
    if (p.id == id) return &p;
  }
  return nullptr;
}

catalog::BirthCertificate CertificateOf(const catalog::BirthCertificate& birth,
                                        const catalog::Member& member) {
  catalog::BirthCertificate certificate = birth;
  certificate.clear_members();
  for (const catalog::Member& m : birth.members()) {
    if (m.role() == catalog::Member::VOTER) *certificate.add_members() = m;
  }
  catalog::Member& later = *certificate.add_members();
  later = member;
  later.set_role(catalog::Member::LEARNER);
  later.clear_replaces();
  return certificate;
}

absl::StatusOr<Plan> PlanAdd(const Situation& now, const std::string& address,
                             const absl::StatusOr<Newcomer>& heard) {
  const catalog::Member* there = FindByAddress(now.membership, address);
  const catalog::Member* same = heard.ok() ? FindByUuid(now.membership, heard->uuid) : nullptr;
  if (same != nullptr && same->address() == address) {
    if (!raft::IsVoter(now.membership.conf, same->replaces()))
      return Plan{same->id(), std::nullopt};
    return Refuse(
        "the server at {} is already replacing member {} of {}: use another server to add a member",
        address, same->replaces(), shard::GroupName(now.gid));
  }
  if (same != nullptr) {
    return KnownElsewhere(now, address, *same);
  }
  if (there != nullptr && !heard.ok()) return Silent(now, *there);
  if (there != nullptr && raft::IsLearner(now.membership.conf, there->id())) {
    return Refuse(
        "{} is the address of member {} of {}, which is being added with directory {}: remove "
        "member {}, then retry the call",
        address, there->id(), shard::GroupName(now.gid), there->uuid(), there->id());
  }
  if (there != nullptr) {
    return Refuse(
        "{} is the address of member {} of {}, whose directory is {}: a new or emptied directory "
        "there counts as a new member, so replace member {} with it",
        address, there->id(), shard::GroupName(now.gid), there->uuid(), there->id());
  }
  KDB_RETURN_IF_ERROR(CheckReachesOthers(now, raft::kNoNode, address));
  KDB_RETURN_IF_ERROR(CheckAnswers(address, heard.status()));
  KDB_RETURN_IF_ERROR(CheckNewcomer(now, address, *heard));
  KDB_RETURN_IF_ERROR(CheckNoChange(now));
  if (now.membership.members.size() >= kMaxMembers) {
    return Refuse("{} has {} members, which is the maximum: remove or replace one",
                  shard::GroupName(now.gid), kMaxMembers);
  }
  return AddLearner(now, address, *heard, raft::kNoNode);
}

absl::StatusOr<Plan> PlanReplace(const Situation& now, NodeId id, const std::string& address,
                                 const absl::StatusOr<Newcomer>& heard) {
  const raftnode::Membership& m = now.membership;
  const catalog::Member* same = heard.ok() ? FindByUuid(m, heard->uuid) : nullptr;
  const catalog::Member* known = heard.ok() ? same : FindByAddress(m, address);
  // Repeated: it is under way, or done.
  if (known != nullptr && id != raft::kNoNode && known->replaces() == id) {
    if (!heard.ok()) return Silent(now, *known);
    if (known->address() != address) return KnownElsewhere(now, address, *known);
    return Plan{known->id(), std::nullopt};
  }
  KDB_RETURN_IF_ERROR(CheckKnown(now, id));
  if (same != nullptr && same->id() == id) {
    return Refuse(
        "the server at {} is member {} of {} itself: to replace it in place, start it on an empty "
        "directory",
        address, id, shard::GroupName(now.gid));
  }
  if (same != nullptr) {
    return Refuse("the server at {} is member {} of {}: use one that is in no group", address,
                  same->id(), shard::GroupName(now.gid));
  }
  if (m.members.at(id).address() != address) {
    KDB_RETURN_IF_ERROR(CheckAddressFree(now, address));
  }
  KDB_RETURN_IF_ERROR(CheckReachesOthers(now, id, address));
  KDB_RETURN_IF_ERROR(CheckAnswers(address, heard.status()));
  KDB_RETURN_IF_ERROR(CheckNewcomer(now, address, *heard));
  KDB_RETURN_IF_ERROR(CheckNoChange(now));
  KDB_RETURN_IF_ERROR(CheckWorthReplacing(now, id));
  return AddLearner(now, address, *heard, id);
}

absl::StatusOr<Plan> PlanRemove(const Situation& now, NodeId id) {
  const raftnode::Membership& m = now.membership;
  if (!m.members.contains(id) && id != raft::kNoNode && id <= m.highest_id) {
    return Plan{id, std::nullopt};
  }
  KDB_RETURN_IF_ERROR(CheckKnown(now, id));
  if (m.conf.voters == std::vector<NodeId>{id}) {
    return Refuse(
        "member {} is the last voter of {}; without it the group and its data would be lost: add "
        "another member first",
        id, shard::GroupName(now.gid));
  }
  // A learner that does not come up must not stand in the way.
  if (!raft::IsLearner(m.conf, id)) KDB_RETURN_IF_ERROR(CheckNoChange(now));
  raft::ConfChange change{{{ConfChangeKind::kRemove, id}}, ""};
  KDB_RETURN_IF_ERROR(CheckQuorum(now, change, kWell));
  if (raft::IsVoter(m.conf, id)) KDB_RETURN_IF_ERROR(CheckOneMayLead(now, id));
  // Without one that does not keep up the others are no worse off.
  if (raft::IsVoter(m.conf, id) && KeepsUp(now.status, id)) {
    KDB_RETURN_IF_ERROR(CheckQuorum(now, change, kKeepUp));
  }
  return Plan{id, std::move(change)};
}

absl::StatusOr<Plan> PlanUpdate(const Situation& now, NodeId id, const std::string& address,
                                const absl::StatusOr<Newcomer>& heard) {
  KDB_RETURN_IF_ERROR(CheckKnown(now, id));
  catalog::Member member = now.membership.members.at(id);
  if (member.address() == address) return Plan{id, std::nullopt};
  KDB_RETURN_IF_ERROR(CheckReachable(now, id, address));
  KDB_RETURN_IF_ERROR(CheckAnswers(address, heard.status()));
  // Its directory is there. Another member that is known there is not: their addresses were
  // swapped, and the other's is corrected next.
  if (heard->uuid != member.uuid()) {
    KDB_RETURN_IF_ERROR(CheckAddressFree(now, address));
    return Refuse(
        "the server at {} has directory {}, but member {} of {} has {}: a new or emptied directory "
        "counts as a new member, so replace member {} with it",
        address, heard->uuid, id, shard::GroupName(now.gid), member.uuid(), id);
  }
  member.set_address(address);
  return Plan{id,
              raft::ConfChange{{{ConfChangeKind::kUpdate, id}}, raftnode::EncodeMember(member)}};
}

absl::StatusOr<Plan> PlanPromotion(const Situation& now, NodeId learner) {
  const raftnode::Membership& m = now.membership;
  if (!raft::IsLearner(m.conf, learner) || raft::IsJoint(m.conf)) {
    return Refuse("member {} of {} is not a learner", learner, shard::GroupName(now.gid));
  }
  if (!IsWell(now.status, learner)) {
    return Refuse("member {} of {} has not responded recently", learner, shard::GroupName(now.gid));
  }
  raft::ConfChange change{{{ConfChangeKind::kAddVoter, learner}}, ""};
  auto it = m.members.find(learner);
  const NodeId replaces = it == m.members.end() ? raft::kNoNode : it->second.replaces();
  if (raft::IsVoter(m.conf, replaces)) {
    // A quarantined learner acknowledges entries without a state, and shows as cordoned.
    if (const auto* progress = FindProgress(now.status, learner); progress && progress->cordoned) {
      return Refuse(
          "member {} of {} is cordoned or quarantined, so it cannot replace member {}: uncordon or "
          "remove it",
          learner, shard::GroupName(now.gid), replaces);
    }
    change.steps.push_back({ConfChangeKind::kRemove, replaces});
  }
  KDB_RETURN_IF_ERROR(CheckQuorum(now, change, kWell));
  // With it the group would refuse writes that it takes now.
  if (CheckQuorum(now, m.conf, kHaveRoom).ok()) {
    KDB_RETURN_IF_ERROR(CheckQuorum(now, change, kHaveRoom));
  }
  return Plan{learner, std::move(change)};
}

}  // namespace kdb::member
