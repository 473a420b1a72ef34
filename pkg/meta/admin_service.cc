#include "pkg/meta/admin_service.h"

#include "pkg/meta/recovery_rules.h"
#include "pkg/rpc/channel.h"

namespace kdb::meta {

grpc::ServerUnaryReactor* AdminService::OwnSlots(grpc::CallbackServerContext* context,
                                                 const shardpb::OwnSlotsRequest*,
                                                 shardpb::OwnSlotsReply*) {
  return Answer(context, absl::UnimplementedError("a meta server owns no slots"));
}

grpc::ServerUnaryReactor* AdminService::Query(grpc::CallbackServerContext* context,
                                              const shardpb::QueryRequest*,
                                              shardpb::QueryReply* reply) {
  if (const absl::Status stopped = hub_.stopped(); !stopped.ok()) return Answer(context, stopped);
  StatePtr state = hub_.Latest();
  if (state == nullptr) {
    return Answer(context, absl::UnavailableError("this meta server is not bootstrapped"));
  }
  *reply->mutable_catalog() = state->catalog();
  return Answer(context, CheckHasCatalog(*state));
}

}  // namespace kdb::meta
