#include "pkg/backup/rpc_servers.h"

#include <deque>
#include <utility>

#include "pkg/base/damage.h"
#include "pkg/base/revocable.h"
#include "pkg/base/status.h"
#include "pkg/rpc/channel.h"
#include "pkg/rpc/generation.h"

namespace kdb::backup {
namespace {

using Stub = backuppb::Source::Stub::async_interface;

constexpr size_t kMaxChannels = 4096;
constexpr std::chrono::seconds kMetaTimeout{10};
constexpr std::chrono::seconds kControlTimeout{2};
constexpr std::chrono::seconds kReadTimeout{20};
constexpr std::chrono::seconds kCheckpointTimeout{120};  // the member flushes first

}  // namespace

absl::StatusOr<std::unique_ptr<RpcServers>> RpcServers::Connect(
    const std::vector<std::string>& meta, const tls::Policy& tls, const obs::Logger& logger) {
  rpc::MetaClient client({.seeds = meta, .tls = tls}, Random(SystemSeed()));
  const absl::StatusOr<metapb::QueryReply> reply = client.Query(kMetaTimeout);
  if (!reply.ok()) return WithContext("cannot get the catalog from meta", reply.status());
  return std::make_unique<RpcServers>(reply->catalog(), meta, tls, logger);
}

RpcServers::RpcServers(catalog::Catalog catalog, const std::vector<std::string>& meta,
                       const tls::Policy& tls, const obs::Logger& logger)
    : watch_{.meta_seeds = meta, .kv_seeds = {}, .cluster_id = catalog.cluster_id(), .tls = tls},
      logger_(logger),
      meta_({.seeds = meta, .tls = tls}, Random(SystemSeed())),
      control_("backup", kMaxChannels, tls),
      bulk_("backup-bulk", kMaxChannels, tls),
      catalog_(std::move(catalog)) {
  meta_.Learn({}, watch_.cluster_id);
  Watch();
}

void RpcServers::Watch() {
  auto follow = [this](const catalog::Catalog& newer) {
    MutexLock lock(mu_);
    if (newer.version() > catalog_.version()) catalog_ = newer;
  };
  watcher_ = std::make_unique<rpc::CatalogWatcher>(watch_, follow, logger_, Random(SystemSeed()));
}

absl::Status RpcServers::FollowMetaBack() {
  const uint64_t known = Catalog().version();
  KDB_ASSIGN_OR_RETURN(const metapb::QueryReply reply, meta_.Query(kMetaTimeout));
  // An old meta group that has returned after a recovery is no step back of the cluster.
  if (rpc::GenerationOf(reply.catalog()) < known / rpc::kVersionsPerGeneration)
    return absl::OkStatus();
  const bool behind = reply.catalog().version() < known;
  if (!std::exchange(meta_was_behind_, behind) || !behind) return absl::OkStatus();
  logger_->warn("meta's catalog went back from version {} to {}", known, reply.catalog().version());
  watcher_.reset();
  {
    MutexLock lock(mu_);
    catalog_ = reply.catalog();
  }
  Watch();
  return absl::OkStatus();
}

void RpcServers::Cancel() {
  meta_.Cancel();
  calls_.Cancel();
  cancel_.set_value();
}

catalog::Catalog RpcServers::Catalog() {
  MutexLock lock(mu_);
  return catalog_;
}

absl::Status RpcServers::Pause(std::chrono::milliseconds time) {
  if (cancelled_.wait_for(time) == std::future_status::timeout) return absl::OkStatus();
  return absl::CancelledError("stopping");
}

absl::Status RpcServers::ReportBackup(const metapb::ReportBackupRequest& report) {
  meta_.Learn(rpc::MetaServersOf(Catalog()));
  return meta_.ReportBackup(report, kMetaTimeout);
}

absl::Status RpcServers::ReportArchive() {
  meta_.Learn(rpc::MetaServersOf(Catalog()));
  return meta_.ReportArchive(kMetaTimeout);
}

absl::Status RpcServers::ChangeRole(const catalog::RoleStep& step) {
  meta_.Learn(rpc::MetaServersOf(Catalog()));
  return meta_.ChangeRole(step, kMetaTimeout).status();
}

template <typename Request, typename Reply>
Servers::Replies<Reply> RpcServers::CallAll(Channels& channels, Method<Request, Reply> method,
                                            const Calls<Request>& calls,
                                            std::chrono::seconds timeout) {
  struct Running {
    Running(rpc::CallGroup& group, std::chrono::seconds timeout) : context(group, timeout) {}
    std::shared_ptr<const Channels::Connection> server;
    rpc::CallContext context;
    Reply reply;
    grpc::Status status;
  };
  std::deque<Running> all;
  Revocable<std::deque<Running>> unanswered(&all);  // used by the callbacks
  for (const Call<Request>& call : calls) {
    Running& one = all.emplace_back(calls_, timeout);
    one.server = channels.To(call.address);
    Stub& stub = *one.server->stub->async();
    (stub.*method)(&one.context, &call.request, &one.reply,
                   [&one, use = unanswered.Use()](grpc::Status s) { one.status = std::move(s); });
  }
  unanswered.Revoke();
  // A server that stops also cancels its calls, and that must not look like our own end.
  const bool stopping = !Pause({}).ok();
  Replies<Reply> replies;
  for (Running& one : all) {
    const absl::Status status = rpc::FromServer(one.server->address, one.status);
    if (status.ok()) {
      replies.emplace_back(std::move(one.reply));
    } else {
      channels.Doubt(one.server->address);
      replies.emplace_back(absl::IsCancelled(status) && !stopping
                               ? absl::UnavailableError(status.message())
                               : status);
    }
  }
  return replies;
}

Servers::Replies<backuppb::MarkReply> RpcServers::Mark(const Calls<backuppb::MarkRequest>& calls) {
  return CallAll<backuppb::MarkRequest, backuppb::MarkReply>(control_, &Stub::Mark, calls,
                                                             kControlTimeout);
}

Servers::Replies<backuppb::ReleaseReply> RpcServers::Release(
    const Calls<backuppb::ReleaseRequest>& calls) {
  return CallAll<backuppb::ReleaseRequest, backuppb::ReleaseReply>(control_, &Stub::Release, calls,
                                                                   kControlTimeout);
}

Servers::Replies<backuppb::KeepLogReply> RpcServers::KeepLog(
    const Calls<backuppb::KeepLogRequest>& calls) {
  return CallAll<backuppb::KeepLogRequest, backuppb::KeepLogReply>(control_, &Stub::KeepLog, calls,
                                                                   kControlTimeout);
}

absl::StatusOr<backuppb::ReadLogReply> RpcServers::ReadLog(
    const Call<backuppb::ReadLogRequest>& call) {
  return std::move(CallAll<backuppb::ReadLogRequest, backuppb::ReadLogReply>(
      bulk_, &Stub::ReadLog, {call}, kReadTimeout)[0]);
}

absl::StatusOr<backuppb::OpenCheckpointReply> RpcServers::OpenCheckpoint(
    const Call<backuppb::OpenCheckpointRequest>& call) {
  return std::move(CallAll<backuppb::OpenCheckpointRequest, backuppb::OpenCheckpointReply>(
      bulk_, &Stub::OpenCheckpoint, {call}, kCheckpointTimeout)[0]);
}

absl::StatusOr<backuppb::ReadCheckpointReply> RpcServers::ReadCheckpoint(
    const Call<backuppb::ReadCheckpointRequest>& call) {
  return std::move(CallAll<backuppb::ReadCheckpointRequest, backuppb::ReadCheckpointReply>(
      bulk_, &Stub::ReadCheckpoint, {call}, kReadTimeout)[0]);
}

}  // namespace kdb::backup
