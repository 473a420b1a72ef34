#include "pkg/server/limits/limits_service.h"

#include <string>
#include <utility>

#include "pkg/base/status.h"
#include "pkg/server/kv_replica.h"
#include "pkg/server/limits/limit_calls.h"
#include "pkg/server/unary_answer.h"

namespace kdb::server {
namespace {

// It never says UNIMPLEMENTED, which clients of 0.10.0 take for an older release.
absl::Status CheckSettledLeader(member::GroupMember* member, const std::string& cluster_id,
                                uint64_t gid) {
  if (member == nullptr) return absl::UnavailableError("no member runs on this server");
  if (absl::Status s = member->keeper().CheckGroup(cluster_id, gid); !s.ok()) {
    return absl::UnavailableError(s.message());
  }
  KDB_RETURN_IF_ERROR(member->keeper().CheckLeader());
  if (ReplicaOf(*member).SettledTerm() != 0) return absl::OkStatus();
  return absl::UnavailableError("the leader has only just been elected: try again");
}

}  // namespace

template <typename Request, typename Reply, typename Serve>
LimitsService::Reactor* LimitsService::AtLeader(Context* context, const Request* request,
                                                Reply* reply, Serve serve) {
  UnaryAnswer<Reply> answer(context, reply);
  Reactor* reactor = answer.reactor();
  if (calls_->Backlog() >= kMaxWaitingCalls) {
    answer(absl::UnavailableError("too many calls about limits are waiting: try again"));
    return reactor;
  }
  calls_->Post([this, context, request, serve, answer = std::move(answer)]() mutable {
    // A change whose caller has given up must not undo a later one.
    if (context->IsCancelled()) return answer(absl::CancelledError("the caller has left"));
    const std::shared_ptr<member::GroupMember> member = host_.Use();
    const absl::Status leads =
        CheckSettledLeader(member.get(), request->cluster_id(), request->gid());
    if (!leads.ok()) return answer(leads);
    serve(ReplicaOf(*member), std::move(answer));
  });
  return reactor;
}

LimitsService::Reactor* LimitsService::Get(Context* context, const limitspb::GetRequest* request,
                                           limitspb::Database* reply) {
  return AtLeader(context, request, reply, [request](KvReplica& replica, auto answer) {
    answer(GetLimit(replica.state(), *request));
  });
}

LimitsService::Reactor* LimitsService::Set(Context* context, const limitspb::SetRequest* request,
                                           limitspb::SetReply* reply) {
  return AtLeader(context, request, reply, [request](KvReplica& replica, auto answer) {
    SetLimit(replica.state(), replica.proposer(), *request, std::move(answer));
  });
}

}  // namespace kdb::server
