// The gRPC service that reads and sets the limits of databases (proto/limits.proto).
#pragma once

#include <memory>

#include "pkg/base/executor.h"
#include "pkg/member/group_member.h"
#include "pkg/member/member_host.h"
#include "proto/limits.grpc.pb.h"

namespace kdb::server {

// Thread-safe. Calls run one at a time on its own thread, because they may read many keys.
class LimitsService final : public limitspb::Limits::CallbackService {
 public:
  // `host` outlives the service.
  explicit LimitsService(member::MemberHost<member::GroupMember>& host) : host_(host) {}

  using Reactor = grpc::ServerUnaryReactor;
  using Context = grpc::CallbackServerContext;
  Reactor* Get(Context* context, const limitspb::GetRequest* request,
               limitspb::Database* reply) override;
  Reactor* Set(Context* context, const limitspb::SetRequest* request,
               limitspb::SetReply* reply) override;

 private:
  static constexpr size_t kMaxWaitingCalls = 64;

  // Runs `serve(replica, answer)` if this server leads the request's group.
  template <typename Request, typename Reply, typename Serve>
  Reactor* AtLeader(Context* context, const Request* request, Reply* reply, Serve serve);

  member::MemberHost<member::GroupMember>& host_;
  const std::unique_ptr<Executor> calls_ = NewThreadExecutor("limit-calls");
};

}  // namespace kdb::server
