#include "pkg/server/backup_service.h"

#include <utility>

#include "pkg/base/status.h"
#include "pkg/server/backup_source.h"
#include "pkg/server/kv_replica.h"
#include "pkg/server/unary_answer.h"
#include "pkg/snapshot/directory_files.h"

namespace kdb::server {

template <typename Reply, typename Serve>
BackupService::Reactor* BackupService::WithMember(Context* context, const backuppb::Addressee& to,
                                                  Reply* reply, Serve serve) {
  UnaryAnswer<Reply> answer(context, reply);
  Reactor* reactor = answer.reactor();
  const std::shared_ptr<member::GroupMember> member = host_.Use();
  const absl::Status addressed = member == nullptr
                                     ? absl::UnavailableError("no member runs on this server")
                                     : member->keeper().CheckGroup(to.cluster_id(), to.gid());
  if (addressed.ok()) {
    serve(*member, std::move(answer));
  } else {
    answer(absl::UnavailableError(addressed.message()));
  }
  return reactor;
}

template <typename Reply, typename Read>
BackupService::Reactor* BackupService::WithDirectory(Context* context,
                                                     const backuppb::Addressee& to, Reply* reply,
                                                     Read read) {
  UnaryAnswer<Reply> answer(context, reply);
  Reactor* reactor = answer.reactor();
  const datadir::Identity identity = directory_.identity();
  if (host_.HasClosedState() && identity.birth.has_value() &&
      identity.birth->cluster_id() == to.cluster_id() && identity.birth->gid() == to.gid()) {
    file_reads_->Post([answer = std::move(answer), read]() mutable { answer(read()); });
  } else {
    answer(absl::UnavailableError("no member of that group is in quarantine on this server"));
  }
  return reactor;
}

absl::StatusOr<backuppb::OpenCheckpointReply> BackupService::ListFiles() {
  KDB_ASSIGN_OR_RETURN(listing_, snapshot::ListDirectory(fs_, directory_.path()));
  backuppb::OpenCheckpointReply reply;
  *reply.mutable_manifest() = listing_;
  return reply;
}

absl::StatusOr<backuppb::ReadCheckpointReply> BackupService::ReadFile(
    const raftpb::SnapshotPart& part) const {
  backuppb::ReadCheckpointReply reply;
  KDB_ASSIGN_OR_RETURN(*reply.mutable_content(),
                       snapshot::ReadListed(fs_, directory_.path(), listing_, part));
  return reply;
}

BackupService::Reactor* BackupService::Mark(Context* context, const backuppb::MarkRequest* request,
                                            backuppb::MarkReply* reply) {
  return WithMember(context, request->to(), reply, [&](member::GroupMember& member, auto answer) {
    if (absl::Status leads = member.keeper().CheckLeader(); !leads.ok()) return answer(leads);
    ReplicaOf(member).backups().Mark(*request, std::move(answer));
  });
}

BackupService::Reactor* BackupService::Release(Context* context,
                                               const backuppb::ReleaseRequest* request,
                                               backuppb::ReleaseReply* reply) {
  return WithMember(context, request->to(), reply, [&](member::GroupMember& member, auto answer) {
    ReplicaOf(member).backups().Release(*request, std::move(answer));
  });
}

BackupService::Reactor* BackupService::KeepLog(Context* context,
                                               const backuppb::KeepLogRequest* request,
                                               backuppb::KeepLogReply* reply) {
  return WithMember(context, request->to(), reply, [&](member::GroupMember& member, auto answer) {
    ReplicaOf(member).backups().KeepLog(*request);
    answer(backuppb::KeepLogReply());
  });
}

BackupService::Reactor* BackupService::ReadLog(Context* context,
                                               const backuppb::ReadLogRequest* request,
                                               backuppb::ReadLogReply* reply) {
  return WithMember(context, request->to(), reply, [&](member::GroupMember& member, auto answer) {
    ReplicaOf(member).backups().ReadLog(*request, std::move(answer));
  });
}

// Where Ask refuses, it drops the answer, which then says UNAVAILABLE.
BackupService::Reactor* BackupService::OpenCheckpoint(
    Context* context, const backuppb::OpenCheckpointRequest* request,
    backuppb::OpenCheckpointReply* reply) {
  if (request->directory()) {
    return WithDirectory(context, request->to(), reply, [this] { return ListFiles(); });
  }
  return WithMember(context, request->to(), reply, [&](member::GroupMember&, auto answer) {
    raftpb::SnapshotRequest question;
    question.mutable_open()->set_min_index(request->min_index());
    auto describe =
        [answer = std::move(answer)](const absl::StatusOr<raftpb::SnapshotReply>& opened) mutable {
          answer(Describe(opened));
        };
    snapshots_.Ask(std::move(question), std::move(describe)).IgnoreError();
  });
}

absl::StatusOr<backuppb::OpenCheckpointReply> BackupService::Describe(
    const absl::StatusOr<raftpb::SnapshotReply>& opened) {
  KDB_RETURN_IF_ERROR(opened.status());
  backuppb::OpenCheckpointReply reply;
  *reply.mutable_manifest() = opened->manifest();
  for (raftpb::SnapshotFile& file : *reply.mutable_manifest()->mutable_files()) {
    if (file.has_crc32c()) (*reply.mutable_checksums())[file.name()] = file.crc32c();
    file.clear_crc32c();
  }
  return reply;
}

BackupService::Reactor* BackupService::ReadCheckpoint(
    Context* context, const backuppb::ReadCheckpointRequest* request,
    backuppb::ReadCheckpointReply* reply) {
  if (host_.HasClosedState()) {
    return WithDirectory(context, request->to(), reply,
                         [this, part = request->part()] { return ReadFile(part); });
  }
  return WithMember(context, request->to(), reply, [&](member::GroupMember&, auto answer) {
    raftpb::SnapshotRequest question;
    *question.mutable_part() = request->part();
    auto forward =
        [answer = std::move(answer)](const absl::StatusOr<raftpb::SnapshotReply>& read) mutable {
          if (!read.ok()) return answer(read.status());
          backuppb::ReadCheckpointReply part;
          part.set_content(read->data().content());
          answer(std::move(part));
        };
    snapshots_.Ask(std::move(question), std::move(forward)).IgnoreError();
  });
}

}  // namespace kdb::server
