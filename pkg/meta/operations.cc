#include "pkg/meta/operations.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "pkg/base/mutant.h"
#include "pkg/base/status.h"
#include "pkg/member/member_plan.h"
#include "pkg/meta/catalog_checks.h"
#include "pkg/meta/catalog_rules.h"
#include "pkg/meta/cordons.h"
#include "pkg/meta/founders.h"
#include "pkg/meta/recovery_rules.h"
#include "pkg/rpc/ask_leader.h"
#include "pkg/rpc/refusals.h"
#include "pkg/shard/feature_versions.h"
#include "pkg/shard/group_name.h"
#include "pkg/shard/group_state.h"
#include "pkg/shard/rescues.h"

namespace kdb::meta {
namespace {

constexpr std::chrono::milliseconds kIdentifyTimeout{2000};
// Of one server: it asks the new one who it is, for two seconds at most, and waits for the commit;
// or it hands leadership over.
constexpr std::chrono::milliseconds kMembersTimeout{3000};

std::string Text(const absl::Status& status) { return std::string(status.message()); }

template <typename Members>
bool SameAddresses(const Members& members, const std::vector<std::string>& addresses) {
  std::set<std::string> known;
  for (const catalog::Member& member : members) known.insert(member.address());
  return known == std::set<std::string>(addresses.begin(), addresses.end());
}

// The group's servers, or those that it was born with: a call is repeated, whoever came since.
bool MeansTheServersOf(const metalog::State& state, const catalog::Group& group,
                       const std::vector<std::string>& addresses) {
  const catalog::BirthCertificate* birth = FindBirth(state, group.gid());
  return SameAddresses(group.members(), addresses) ||
         (birth != nullptr && SameAddresses(birth->members(), addresses));
}

// Where the member is to be that the call adds or moves; empty when it does neither.
std::string NewAddress(const memberpb::ChangeMembersRequest& request) {
  switch (request.change_case()) {
    case memberpb::ChangeMembersRequest::kAdd:
      return request.add().address();
    case memberpb::ChangeMembersRequest::kReplace:
      return request.replace().address();
    case memberpb::ChangeMembersRequest::kUpdate:
      return request.update().address();
    default:
      return "";
  }
}

// It is not that of another group's member. The group itself knows its own.
absl::Status CheckAddress(const catalog::Catalog& catalog,
                          const memberpb::ChangeMembersRequest& request) {
  const std::string address = NewAddress(request);
  std::vector<const catalog::Group*> others = {&catalog.meta()};
  for (const catalog::Group& group : catalog.groups()) others.push_back(&group);
  for (const catalog::Group* group : others) {
    if (group->gid() == request.gid() || shard::IsAbandoned(catalog, group->gid())) continue;
    for (const catalog::Member& member : group->members()) {
      if (member.address() != address) continue;
      return absl::FailedPreconditionError(
          fmt::format("{} is the address of member {} of {}: a server can belong to only one "
                      "group; nothing was changed",
                      address, member.id(), shard::GroupName(group->gid())));
    }
  }
  return absl::OkStatus();
}

}  // namespace

Operations::Operations(const OperationsOptions& options, CatalogLog& log, StateHub& hub,
                       Reports& reports, Reconciler& reconciler, rpc::AdminCalls& admin,
                       const Clock& clock)
    : options_(options),
      log_(log),
      hub_(hub),
      reports_(reports),
      reconciler_(reconciler),
      admin_(admin),
      clock_(clock) {}

absl::Status Operations::Register(const metapb::RegisterRequest& request, SteadyTime deadline) {
  KDB_ASSIGN_OR_RETURN(StatePtr state, Fresh(request.cluster_id(), deadline));
  const std::vector<std::string> addresses(request.addresses().begin(), request.addresses().end());
  const catalog::Group* group = FindGroup(*state, request.gid());
  if (group != nullptr && !MeansTheServersOf(*state, *group, addresses)) {
    return OtherServers(*group);
  }
  // A born group's servers need not answer.
  if (group != nullptr && group->state() != catalog::Group::REGISTERED) return absl::OkStatus();
  return RegisterServers(request.gid(), addresses, deadline);
}

absl::Status Operations::Join(const metapb::JoinRequest& request, SteadyTime deadline) {
  KDB_ASSIGN_OR_RETURN(StatePtr state, Fresh(request.cluster_id(), deadline));
  const uint64_t gid = request.gid();
  KDB_RETURN_IF_ERROR(CheckNotAbandoned(state->catalog(), gid));
  std::vector<std::string> addresses(request.addresses().begin(), request.addresses().end());
  const catalog::Group* group = FindGroup(*state, gid);
  if (group != nullptr) {
    if (addresses.empty()) addresses = AddressesOf(*group);
    if (!MeansTheServersOf(*state, *group, addresses)) return OtherServers(*group);
    // Join does not take it back: a repeated call would undo a later SetGroups.
    KDB_RETURN_IF_ERROR(CheckNotLeaving(*group));
  }
  if (group == nullptr || group->state() == catalog::Group::REGISTERED) {
    // Again for one that is registered: a directory may have been replaced since.
    KDB_RETURN_IF_ERROR(RegisterServers(gid, addresses, deadline));
    KDB_RETURN_IF_ERROR(DecideBirth(gid, deadline));
  }
  reconciler_.Kick();
  return WaitForGroup(gid, deadline, "has no leader", [gid](const metalog::State& now) {
    const catalog::Group* g = FindGroup(now, gid);
    return g != nullptr && shard::HasJoined(*g) && g->leader() != 0;
  });
}

absl::Status Operations::TransferLeader(const metapb::TransferLeaderRequest& request,
                                        SteadyTime deadline) {
  KDB_ASSIGN_OR_RETURN(StatePtr state, Fresh(request.cluster_id(), deadline));
  if (request.gid() == 0) {
    KDB_RETURN_IF_ERROR(CheckMember(state->catalog().meta(), request.target()));
    if (request.target() == log_.self()) return absl::OkStatus();
    return log_.TransferLeader(request.target(), deadline);
  }
  // Its leader judges the target: the catalog hears of new members a second later.
  KDB_ASSIGN_OR_RETURN(std::vector<std::string> members, MembersOf(*state, request.gid()));
  shardpb::TransferLeaderRequest named;
  named.set_gid(request.gid());
  named.set_target(request.target());
  named.set_cluster_id(state->catalog().cluster_id());
  return rpc::AskLeader(members, [&](const std::string& address, std::string* hint) {
    KDB_RETURN_IF_ERROR(hub_.stopped());
    return admin_.TransferLeader(address, named, Within(kMembersTimeout, deadline), hint);
  });
}

absl::Status Operations::Cordon(const metapb::CordonRequest& request, SteadyTime deadline) {
  KDB_RETURN_IF_ERROR(Admit(request.cluster_id()));
  const std::chrono::milliseconds min = kMinCordon, max = kMaxCordon;
  if (request.ttl_ms() < static_cast<uint64_t>(min.count()) ||
      request.ttl_ms() > static_cast<uint64_t>(max.count())) {
    return absl::InvalidArgumentError(fmt::format(
        "a cordon can last {} s to {} s, not {} ms: to extend it, repeat the call before it "
        "expires; nothing was changed",
        min / std::chrono::seconds(1), max / std::chrono::seconds(1), request.ttl_ms()));
  }
  metalog::Command command;
  command.mutable_cordon()->set_gid(request.gid());
  command.mutable_cordon()->set_member(request.member());
  command.mutable_cordon()->set_ttl_ms(request.ttl_ms());
  return log_.Propose(command, deadline).status();
}

absl::Status Operations::Uncordon(const metapb::UncordonRequest& request, SteadyTime deadline) {
  KDB_RETURN_IF_ERROR(Admit(request.cluster_id()));
  metalog::Command command;
  command.mutable_uncordon()->set_gid(request.gid());
  command.mutable_uncordon()->set_member(request.member());
  return log_.Propose(command, deadline).status();
}

absl::StatusOr<std::vector<std::string>> Operations::MembersOf(const metalog::State& state,
                                                               uint64_t gid) const {
  KDB_RETURN_IF_ERROR(CheckBorn(state.catalog(), gid));
  if (gid == 0) return LeaderFirst(state.catalog().meta(), log_.self());
  const catalog::Group* group = FindGroup(state, gid);
  return LeaderFirst(*group, group->leader());
}

absl::Status Operations::ChangeMembers(const memberpb::ChangeMembersRequest& request,
                                       SteadyTime deadline, memberpb::ChangeMembersReply* reply) {
  KDB_ASSIGN_OR_RETURN(StatePtr state, Fresh(request.cluster_id(), deadline));
  KDB_ASSIGN_OR_RETURN(std::vector<std::string> members, MembersOf(*state, request.gid()));
  KDB_RETURN_IF_ERROR(CheckAddress(state->catalog(), request));
  if (request.has_add() || request.has_replace()) {
    const std::string& joins =
        request.has_add() ? request.add().address() : request.replace().address();
    KDB_RETURN_IF_ERROR(CheckMayJoin(admin_, state->catalog(), request.gid(), {joins}));
  }
  memberpb::ChangeMembersRequest named = request;
  named.set_cluster_id(state->catalog().cluster_id());
  return rpc::AskLeader(members, [&](const std::string& address, std::string* hint) {
    KDB_RETURN_IF_ERROR(hub_.stopped());
    return admin_.ChangeMembers(address, named, Within(kMembersTimeout, deadline), reply, hint);
  });
}

absl::Status Operations::ListMembers(const memberpb::ListMembersRequest& request,
                                     SteadyTime deadline, memberpb::ListMembersReply* reply) {
  KDB_ASSIGN_OR_RETURN(StatePtr state, Fresh(request.cluster_id(), deadline));
  KDB_ASSIGN_OR_RETURN(std::vector<std::string> members, MembersOf(*state, request.gid()));
  memberpb::ListMembersRequest named = request;
  named.set_cluster_id(state->catalog().cluster_id());
  return rpc::AskLeader(members, [&](const std::string& address, std::string* hint) {
    KDB_RETURN_IF_ERROR(hub_.stopped());
    return admin_.ListMembers(address, named, Within(kMembersTimeout, deadline), reply, hint);
  });
}

absl::StatusOr<uint64_t> Operations::Report(const metapb::ReportRequest& request,
                                            SteadyTime deadline) {
  if (request.cluster_id().empty()) return absl::InvalidArgumentError("the report has no cluster");
  // A meta server that has moved needs the reports to prove its address (relocation.h).
  KDB_RETURN_IF_ERROR(AdmitUnless(hub_.ended(), request.cluster_id()));
  StatePtr state = hub_.Latest();
  const catalog::Group* group = FindGroup(*state, request.gid());
  // Once a second from every group, also from one that has left: only a change is worth a log
  // entry.
  if (group == nullptr) return NoSuchGroup(state->catalog(), request.gid());
  KDB_RETURN_IF_ERROR(CheckNotAbandoned(state->catalog(), request.gid()));
  reports_.groups.Record(request, state->catalog());
  confirmations_.Record(request);
  hub_.Poke();
  if (request.members_index() > group->members_index()) {
    metalog::Command command;
    metalog::ReportMembers* report = command.mutable_report_members();
    report->set_gid(request.gid());
    report->set_index(request.members_index());
    report->mutable_members()->CopyFrom(request.members());
    KDB_RETURN_IF_ERROR(log_.Propose(command, deadline).status());
  }
  KDB_RETURN_IF_ERROR(LogMoved(request, deadline));
  state = hub_.Latest();
  group = FindGroup(*state, request.gid());
  if (group == nullptr) return NoSuchGroup(state->catalog(), request.gid());
  if (request.term() <= group->leader_term()) return state->catalog().version();
  metalog::Command command;
  command.mutable_report_leader()->set_gid(request.gid());
  command.mutable_report_leader()->set_leader(request.leader());
  command.mutable_report_leader()->set_term(request.term());
  return log_.Propose(command, deadline);
}

absl::Status Operations::FinalizeUpgrade(const metapb::FinalizeUpgradeRequest& request,
                                         SteadyTime deadline) {
  KDB_ASSIGN_OR_RETURN(const StatePtr state, Fresh(request.cluster_id(), deadline));
  KDB_RETURN_IF_ERROR(shard::CheckRelease("this tool", 0, request.target_level()));
  const shard::FeatureVersions target = shard::ReleaseAtMeta(request.target_level());
  if (LevelOf(state->catalog()) >= target.meta) return absl::OkStatus();
  KDB_RETURN_IF_ERROR(reconciler_.finalizer().CheckReady(state->catalog(), log_.leadership().term));
  return reconciler_.FinalizeUpgrade(target, deadline);
}

absl::Status Operations::ReportBackup(const metapb::ReportBackupRequest& request,
                                      SteadyTime deadline) {
  KDB_RETURN_IF_ERROR(Admit(request.cluster_id()));
  if (KDB_MUTANT(backup_is_not_noted)) return absl::OkStatus();
  metalog::Command command;
  metalog::NoteBackup& note = *command.mutable_note_backup();
  note.set_id(request.id());
  note.set_ended_ms(clock_.WallMillis());
  note.set_took_ms(request.took_ms());
  return log_.Propose(command, deadline).status();
}

absl::StatusOr<uint64_t> Operations::Recover(const catalog::Catalog& catalog, uint64_t index_base,
                                             SteadyTime deadline) {
  if (catalog.cluster_id().empty()) return absl::InvalidArgumentError("the call has no catalog");
  KDB_RETURN_IF_ERROR(log_.CheckLeader());
  KDB_RETURN_IF_ERROR(
      rpc::CheckCluster(hub_.Latest()->catalog().cluster_id(), catalog.cluster_id()));
  metalog::Command command;
  *command.mutable_recover()->mutable_catalog() = catalog;
  command.mutable_recover()->set_index_base(index_base);
  // The cluster keeps the versions that it had, and so the release that it can go back to.
  const shard::FeatureVersions had = shard::ReleaseAtMeta(LevelOf(catalog));
  if (AwaitsRecovery(*hub_.Latest()) && shard::IsFinalized(had.meta)) {
    KDB_RETURN_IF_ERROR(reconciler_.finalizer().CheckMetaServers(hub_.Latest()->catalog(), had));
    KDB_RETURN_IF_ERROR(reconciler_.FinalizeUpgrade(had, deadline));
  }
  absl::StatusOr<uint64_t> version = log_.Propose(command, deadline);
  reconciler_.Kick();
  return version;
}

absl::Status Operations::Admit(const std::string& cluster_id) const {
  return AdmitUnless(hub_.stopped(), cluster_id);
}

absl::Status Operations::AdmitUnless(const absl::Status& stopped,
                                     const std::string& cluster_id) const {
  const absl::Status leads = log_.CheckLeader();
  // A cause says more than that no leader is known.
  if (rpc::LeaderOf(leads).empty()) KDB_RETURN_IF_ERROR(stopped);
  KDB_RETURN_IF_ERROR(leads);
  const StatePtr state = hub_.Latest();
  KDB_RETURN_IF_ERROR(rpc::CheckCluster(state->catalog().cluster_id(), cluster_id));
  return CheckHasCatalog(*state);
}

absl::StatusOr<StatePtr> Operations::Fresh(const std::string& cluster_id, SteadyTime deadline) {
  KDB_RETURN_IF_ERROR(Admit(cluster_id));
  KDB_RETURN_IF_ERROR(log_.Barrier(deadline));
  return hub_.Latest();
}

std::chrono::milliseconds Operations::Within(std::chrono::milliseconds timeout,
                                             SteadyTime deadline) const {
  const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline - clock_.Now());
  return std::clamp(left, std::chrono::milliseconds(0), timeout);
}

absl::Status Operations::RegisterServers(uint64_t gid, const std::vector<std::string>& addresses,
                                         SteadyTime deadline) {
  if (addresses.empty()) {
    return absl::InvalidArgumentError(
        fmt::format("group {} is not registered: list its servers", gid));
  }
  const absl::StatusOr<std::vector<catalog::Member>> members = IdentifyFounders(
      admin_, gid, addresses, kIdentifyTimeout, hub_.Latest()->catalog().cluster_id());
  const StatePtr state = hub_.Latest();
  const catalog::Group* group = FindGroup(*state, gid);
  if (!members.ok() && group != nullptr && group->state() != catalog::Group::REGISTERED) {
    return absl::UnavailableError(
        fmt::format("another call has just created group {}: retry this one", gid));
  }
  KDB_RETURN_IF_ERROR(members.status());
  KDB_RETURN_IF_ERROR(CheckMayJoin(admin_, state->catalog(), gid, addresses));
  // A new cluster stops at the floor if its founders restart before they have all met.
  if (catalog::Catalog raised = state->catalog();
      !shard::IsFinalized(LevelOf(raised)) && IsNewCluster(raised)) {
    raised.set_apply_level(shard::kFinalized.meta);
    const bool all_new = CheckMayJoin(admin_, raised, gid, addresses).ok() &&
                         reconciler_.finalizer().CheckMetaServers(raised, shard::kFinalized).ok();
    if (all_new) KDB_RETURN_IF_ERROR(reconciler_.FinalizeUpgrade(shard::kFinalized, deadline));
  }
  metalog::Command command;
  command.mutable_register_group()->set_gid(gid);
  command.mutable_register_group()->mutable_members()->Assign(members->begin(), members->end());
  return log_.Propose(command, deadline).status();
}

absl::Status Operations::DecideBirth(uint64_t gid, SteadyTime deadline) {
  StatePtr state = hub_.Latest();
  const catalog::Group* group = FindGroup(*state, gid);
  if (group == nullptr) return absl::NotFoundError(fmt::format("group {} has just left", gid));
  metalog::Command command;
  catalog::BirthCertificate* birth = command.mutable_decide_birth()->mutable_certificate();
  birth->set_cluster_id(state->catalog().cluster_id());
  birth->set_gid(gid);
  birth->mutable_hash_seed()->CopyFrom(state->catalog().hash_seed());
  birth->mutable_members()->CopyFrom(group->members());
  return log_.Propose(command, deadline).status();
}

absl::Status Operations::WaitForGroup(uint64_t gid, SteadyTime deadline, const char* what,
                                      absl::FunctionRef<bool(const metalog::State&)> condition) {
  bool done = false;
  absl::Status status = hub_.WaitUntil(deadline, [&](const metalog::State& state) {
    done = condition(state);
    return done || !log_.IsLeader();
  });
  if (status.ok()) return done ? status : log_.CheckLeader();
  if (!absl::IsDeadlineExceeded(status)) return status;
  return absl::UnavailableError(
      fmt::format("group {} {}: {}", gid, what, Text(reconciler_.Trouble(gid))));
}

}  // namespace kdb::meta
