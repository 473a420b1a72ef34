#include "pkg/member/member_admin.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "pkg/base/host_port.h"
#include "pkg/base/status.h"
#include "pkg/datadir/abandoned.h"
#include "pkg/member/group_view.h"
#include "pkg/member/member_plan.h"
#include "pkg/raft/health.h"
#include "pkg/rpc/channel.h"
#include "pkg/rpc/refusals.h"
#include "pkg/shard/feature_versions.h"
#include "pkg/tls/credentials.h"

namespace kdb::member {
namespace {

// Who a directory is, in either reply that says so.
template <typename Reply>
void FillIdentity(const datadir::Identity& identity, Reply* reply) {
  reply->set_uuid(identity.uuid);
  std::optional<catalog::Member> self = identity.self();
  if (!self.has_value()) return;
  reply->set_cluster_id(identity.birth->cluster_id());
  reply->set_gid(identity.birth->gid());
  reply->set_member_id(self->id());
}

template <typename View>
void FillSickness(const raft::Vitals& vitals, View* view) {
  view->set_sickness(std::string(raft::NameOf(vitals.sickness)));
  view->set_sickness_reason(raft::SicknessReason(vitals));
}

void FillRaft(const raft::RaftStatus& raft, shardpb::StatusReply* reply) {
  reply->set_leader(raft.leader);
  reply->set_term(raft.term);
  reply->set_commit(raft.commit);
  reply->set_applied(raft.applied);
  reply->set_last_index(raft.last_index);
  reply->set_role(std::string(RoleName(raft.role)));
  for (const raft::ProgressStatus& progress : raft.progress) {
    shardpb::MemberStatus* member = reply->add_progress();
    member->set_id(progress.id);
    member->set_match(progress.match);
    member->set_active(progress.recent_active);
    member->set_learner(progress.learner);
    member->set_yielded(progress.vitals.yielded_ms != 0);
    FillSickness(progress.vitals, member);
  }
}

void FillTrouble(Replica& replica, shardpb::StatusReply* reply) {
  reply->set_trouble(replica.Trouble());
  if (reply->trouble().empty()) return reply->clear_trouble_code();
  if (!replica.group().DiskTrouble().empty()) {
    return reply->set_trouble_code(shardpb::StatusReply::DISK_FULL);
  }
  reply->set_trouble_code(replica.Ready().ok() ? shardpb::StatusReply::OTHER
                                               : shardpb::StatusReply::NOT_READY);
}

// The advice of a quarantine is left out, because this member can no longer be replaced.
void FillAbandoned(const datadir::DataDirectory& directory, shardpb::StatusReply* reply) {
  const bool damaged = !directory.Quarantined().ok();
  reply->set_role("abandoned");
  reply->set_trouble(
      datadir::AbandonedAdvice(directory.path(), directory.identity().kind) +
      (damaged ? ". Its data is damaged, so a recovery takes only the intact part" : ""));
  reply->set_trouble_code(damaged ? shardpb::StatusReply::QUARANTINED
                                  : shardpb::StatusReply::NOT_READY);
}

// One that is missing is the keeper's to refuse.
absl::Status CheckAddress(const memberpb::ChangeMembersRequest& request) {
  for (const std::string* address :
       {&request.add().address(), &request.replace().address(), &request.update().address()}) {
    if (!address->empty()) KDB_RETURN_IF_ERROR(CheckPeerAddress(*address));
  }
  return absl::OkStatus();
}

void Change(const memberpb::ChangeMembersRequest& request, MemberKeeper& keeper,
            MemberKeeper::Done done) {
  switch (request.change_case()) {
    case memberpb::ChangeMembersRequest::kAdd:
      return keeper.Add(request.add().address(), std::move(done));
    case memberpb::ChangeMembersRequest::kReplace:
      return keeper.Replace(request.replace().id(), request.replace().address(), std::move(done));
    case memberpb::ChangeMembersRequest::kRemove:
      return keeper.Remove(request.remove().id(), std::move(done));
    case memberpb::ChangeMembersRequest::kUpdate:
      return keeper.Update(request.update().id(), request.update().address(), std::move(done));
    case memberpb::ChangeMembersRequest::CHANGE_NOT_SET:
      return done(absl::InvalidArgumentError("this server does not support the requested change"));
  }
}

memberpb::MemberView ToView(const catalog::Member& member, const MemberKeeper::List& list) {
  memberpb::MemberView view;
  *view.mutable_member() = member;
  for (const raft::ProgressStatus& progress : list.status.progress) {
    if (progress.id != member.id()) continue;
    view.set_match(progress.match);
    view.set_active(progress.recent_active || progress.id == list.status.id);
    view.set_suspect(progress.suspect);
    view.set_cordoned(progress.cordoned);
    view.set_disk_full(progress.disk_full);
    FillSickness(progress.vitals, &view);
  }
  auto waits_for = list.waits_for.find(member.id());
  if (waits_for != list.waits_for.end()) view.set_waits_for(waits_for->second);
  return view;
}

void FillTls(const tls::Policy& policy, shardpb::TlsStatus* status) {
  const auto context = policy.credentials->current();
  status->set_mode(std::string(tls::NameOf(policy.mode)));
  status->set_fingerprint(context->own().fingerprint);
  status->set_expires_s(context->own().not_after);
  for (const auto& ca : context->authorities()) status->add_ca_fingerprints(ca.fingerprint);
}

// kdbctl of 0.10.0 takes UNIMPLEMENTED to mean that the server is too old for the call.
absl::Status NoMemberHere(const absl::Status& why) {
  return absl::IsUnimplemented(why) ? absl::UnavailableError(why.message()) : why;
}

}  // namespace

MemberAdmin::MemberAdmin(const datadir::DataDirectory& directory, MemberHost<GroupMember>& host,
                         AddressCheck& address, std::string version, obs::Logger logger,
                         tls::Policy tls)
    : directory_(directory),
      host_(host),
      address_(address),
      version_(std::move(version)),
      logger_(std::move(logger)),
      tls_(std::move(tls)) {}

grpc::ServerUnaryReactor* MemberAdmin::Answer(grpc::CallbackServerContext* context,
                                              const absl::Status& status) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  reactor->Finish(rpc::ToGrpc(status));
  return reactor;
}

absl::Status MemberAdmin::CheckCluster(const std::string& cluster_id) const {
  const datadir::Identity identity = directory_.identity();
  return rpc::CheckCluster(identity.birth ? identity.birth->cluster_id() : follows(), cluster_id);
}

grpc::ServerUnaryReactor* MemberAdmin::Identify(grpc::CallbackServerContext* context,
                                                const shardpb::IdentifyRequest*,
                                                shardpb::IdentifyReply* reply) {
  address_.NoteCall(*context);
  const datadir::Identity identity = directory_.identity();
  FillIdentity(identity, reply);
  reply->set_program(std::string(datadir::ProgramOf(identity.kind)));
  reply->set_follows(follows());
  reply->set_run(address_.run());
  return Answer(context, absl::OkStatus());
}

grpc::ServerUnaryReactor* MemberAdmin::AcceptBirth(grpc::CallbackServerContext* context,
                                                   const shardpb::AcceptBirthRequest* request,
                                                   shardpb::AcceptBirthReply*) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  host_.AcceptBirth(request->certificate(), [context, reactor](const absl::Status& accepted) {
    rpc::Finish(reactor, *context, accepted);
  });
  return reactor;
}

grpc::ServerUnaryReactor* MemberAdmin::Status(grpc::CallbackServerContext* context,
                                              const shardpb::StatusRequest*,
                                              shardpb::StatusReply* reply) {
  address_.NoteCall(*context);
  FillIdentity(directory_.identity(), reply);
  reply->set_version(version_);
  reply->set_unproven_address(address_.unproven_address());
  const bool is_meta = directory_.identity().kind == datadir::ServerKind::kMeta;
  reply->set_known_apply_level(is_meta ? shard::kFinalized.meta : shard::kFinalized.groups);
  if (tls_.accepts()) FillTls(tls_, reply->mutable_tls());
  const absl::Status quarantined = directory_.Quarantined();
  reply->set_role(quarantined.ok() ? "passive" : "quarantined");
  reply->set_trouble(std::string(quarantined.message()));
  if (!quarantined.ok()) reply->set_trouble_code(shardpb::StatusReply::QUARANTINED);
  if (auto member = host_.Use()) {
    FillTrouble(member->replica(), reply);
    FillRaft(member->replica().RaftStatus(), reply);
    reply->set_known_apply_level(member->known_apply_level());  // tests may lower it
    for (const auto& [id, host] : member->SecondRuns()) (*reply->mutable_second_runs())[id] = host;
    FillStatus(*member, reply);
  }
  if (directory_.abandoned()) FillAbandoned(directory_, reply);
  return Answer(context, absl::OkStatus());
}

absl::StatusOr<std::shared_ptr<GroupMember>> MemberAdmin::MemberOf(const std::string& cluster_id,
                                                                   uint64_t gid) const {
  if (auto member = host_.Use()) {
    KDB_RETURN_IF_ERROR(member->keeper().CheckGroup(cluster_id, gid));
    return member;
  }
  if (absl::Status s = directory_.Quarantined(); !s.ok()) {
    return absl::UnimplementedError(s.message());
  }
  if (is_member()) {
    return absl::UnavailableError("the member is starting: retry the call");
  }
  return absl::UnimplementedError("this server is passive: it has no membership record yet");
}

grpc::ServerUnaryReactor* MemberAdmin::TransferLeader(grpc::CallbackServerContext* context,
                                                      const shardpb::TransferLeaderRequest* request,
                                                      shardpb::TransferLeaderReply*) {
  auto member = MemberOf(request->cluster_id(), request->gid());
  if (!member.ok()) return Answer(context, member.status());
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  (*member)->keeper().TransferLeader(
      request->target(),
      [context, reactor](const absl::Status& status) { rpc::Finish(reactor, *context, status); });
  return reactor;
}

// Only a sole voter leads on a copied disk. Another member would pass for a proof of its address.
absl::Status MemberAdmin::PrepareChange(GroupMember& member,
                                        const memberpb::ChangeMembersRequest& request) {
  absl::Status proof = address_.status();
  if (proof.ok() || member.replica().RaftStatus().conf.voters != std::vector{member.id()}) {
    return absl::OkStatus();
  }
  return request.has_update() && request.update().id() == member.id() ? PrepareMove() : proof;
}

grpc::ServerUnaryReactor* MemberAdmin::ChangeMembers(grpc::CallbackServerContext* context,
                                                     const memberpb::ChangeMembersRequest* request,
                                                     memberpb::ChangeMembersReply* reply) {
  if (absl::Status s = CheckAddress(*request); !s.ok()) return Answer(context, s);
  auto member = MemberOf(request->cluster_id(), request->gid());
  if (!member.ok()) return Answer(context, member.status());
  if (absl::Status s = PrepareChange(**member, *request); !s.ok()) return Answer(context, s);
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  Change(*request, (*member)->keeper(), [context, reactor, reply](absl::StatusOr<raft::NodeId> id) {
    if (id.ok()) reply->set_id(*id);
    rpc::Finish(reactor, *context, id.status());
  });
  return reactor;
}

grpc::ServerUnaryReactor* MemberAdmin::ListMembers(grpc::CallbackServerContext* context,
                                                   const memberpb::ListMembersRequest* request,
                                                   memberpb::ListMembersReply* reply) {
  auto member = MemberOf(request->cluster_id(), request->gid());
  if (!member.ok()) return Answer(context, member.status());
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  auto list = (*member)->keeper().Members();
  if (!list.ok()) {
    rpc::Finish(reactor, *context, list.status());
    return reactor;
  }
  reply->set_cluster_id((*member)->birth().cluster_id());
  reply->set_gid(request->gid());
  reply->set_leader(list->status.leader);
  reply->set_term(list->status.term);
  reply->set_last_index(list->status.last_index);
  reply->set_highest_id(list->membership.highest_id);
  for (const auto& [_, listed] : list->membership.members) {
    *reply->add_members() = ToView(listed, *list);
  }
  rpc::Finish(reactor, *context, absl::OkStatus());
  return reactor;
}

grpc::ServerUnaryReactor* MemberAdmin::SetLogLevel(grpc::CallbackServerContext* context,
                                                   const shardpb::SetLogLevelRequest* request,
                                                   shardpb::SetLogLevelReply*) {
  if (absl::Status s = CheckCluster(request->cluster_id()); !s.ok()) return Answer(context, s);
  absl::Status status = obs::SetLogLevel(*logger_, request->level());
  if (status.ok()) logger_->info("log level is now {}", request->level());
  return Answer(context, status);
}

grpc::ServerUnaryReactor* MemberAdmin::StartHashReport(
    grpc::CallbackServerContext* context, const shardpb::StartHashReportRequest* request,
    shardpb::StartHashReportReply* reply) {
  auto member = MemberOf(request->cluster_id(), request->gid());
  if (!member.ok()) return Answer(context, NoMemberHere(member.status()));
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  if (const absl::Status leads = (*member)->keeper().CheckLeader(); !leads.ok()) {
    rpc::Finish(reactor, *context, leads);
    return reactor;
  }
  Replica& replica = (*member)->replica();
  // The status may be a tick old, and miss the entry of the previous report.
  reply->set_after(std::max(replica.RaftStatus().commit, replica.NewestHashReport().index));
  replica.ProposeHashReport([context, reactor](const absl::StatusOr<Payload>& result) {
    rpc::Finish(reactor, *context, result.status());
  });
  return reactor;
}

grpc::ServerUnaryReactor* MemberAdmin::GetHashReport(grpc::CallbackServerContext* context,
                                                     const shardpb::GetHashReportRequest* request,
                                                     shardpb::GetHashReportReply* reply) {
  auto member = MemberOf(request->cluster_id(), request->gid());
  if (!member.ok()) return Answer(context, NoMemberHere(member.status()));
  Replica& replica = (*member)->replica();
  reply->set_member_id((*member)->id());
  reply->set_applied(replica.RaftStatus().applied);
  const hashcheck::HashReport::Result report = replica.NewestHashReport();
  reply->set_index(report.index);
  reply->set_done(report.hash.has_value());
  reply->set_hash(report.hash.value_or(0));
  reply->set_failure(report.failure);
  return Answer(context, absl::OkStatus());
}

grpc::ServerUnaryReactor* MemberAdmin::Compact(grpc::CallbackServerContext* context,
                                               const shardpb::CompactRequest* request,
                                               shardpb::CompactReply*) {
  auto member = MemberOf(request->cluster_id(), request->gid());
  if (!member.ok()) return Answer(context, NoMemberHere(member.status()));
  (*member)->engine().StartCompaction();
  logger_->info("queued all tables for compaction, on request");
  return Answer(context, absl::OkStatus());
}

}  // namespace kdb::member
