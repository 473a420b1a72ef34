// The gRPC service by which kdb-backup reads a kv server (proto/backup.proto).
#pragma once

#include <memory>
#include <string>

#include "pkg/base/executor.h"
#include "pkg/member/group_member.h"
#include "pkg/member/member_host.h"
#include "pkg/member/snapshot_service.h"
#include "proto/backup.grpc.pb.h"

namespace kdb::server {

// Thread-safe. Calls complete in callbacks.
class BackupService final : public backuppb::Source::CallbackService {
 public:
  // The references outlive the service.
  BackupService(member::MemberHost<member::GroupMember>& host, member::SnapshotService& snapshots,
                FileSystem& fs, const datadir::DataDirectory& directory)
      : host_(host), snapshots_(snapshots), fs_(fs), directory_(directory) {}

  using Reactor = grpc::ServerUnaryReactor;
  using Context = grpc::CallbackServerContext;
  Reactor* Mark(Context* context, const backuppb::MarkRequest* request,
                backuppb::MarkReply* reply) override;
  Reactor* Release(Context* context, const backuppb::ReleaseRequest* request,
                   backuppb::ReleaseReply* reply) override;
  Reactor* KeepLog(Context* context, const backuppb::KeepLogRequest* request,
                   backuppb::KeepLogReply* reply) override;
  Reactor* ReadLog(Context* context, const backuppb::ReadLogRequest* request,
                   backuppb::ReadLogReply* reply) override;
  Reactor* OpenCheckpoint(Context* context, const backuppb::OpenCheckpointRequest* request,
                          backuppb::OpenCheckpointReply* reply) override;
  Reactor* ReadCheckpoint(Context* context, const backuppb::ReadCheckpointRequest* request,
                          backuppb::ReadCheckpointReply* reply) override;

 private:
  // Runs `serve(member, answer)` if the addressed member runs here.
  template <typename Reply, typename Serve>
  Reactor* WithMember(Context* context, const backuppb::Addressee& to, Reply* reply, Serve serve);
  // Answers with `read()` if the addressed member is in quarantine here.
  template <typename Reply, typename Read>
  Reactor* WithDirectory(Context* context, const backuppb::Addressee& to, Reply* reply, Read read);
  absl::StatusOr<backuppb::OpenCheckpointReply> ListFiles();
  absl::StatusOr<backuppb::ReadCheckpointReply> ReadFile(const raftpb::SnapshotPart& part) const;
  static absl::StatusOr<backuppb::OpenCheckpointReply> Describe(
      const absl::StatusOr<raftpb::SnapshotReply>& opened);

  member::MemberHost<member::GroupMember>& host_;
  member::SnapshotService& snapshots_;
  FileSystem& fs_;
  const datadir::DataDirectory& directory_;
  raftpb::SnapshotManifest listing_;  // the newest; used by tasks of `file_reads_`
  const std::unique_ptr<Executor> file_reads_ = NewThreadExecutor("rescue-files");
};

}  // namespace kdb::server
