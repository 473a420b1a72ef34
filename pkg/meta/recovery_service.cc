#include "pkg/meta/recovery_service.h"

#include "pkg/meta/meta_service.h"

namespace kdb::meta {

grpc::ServerUnaryReactor* RecoveryService::Recover(grpc::CallbackServerContext* context,
                                                   const recoverypb::RecoverRequest* request,
                                                   recoverypb::RecoverReply* reply) {
  return MetaService::RunOn(calls_, context, [this, request, reply](SteadyTime deadline) {
    const absl::StatusOr<uint64_t> version =
        operations_.Recover(request->catalog(), request->index_base(), deadline);
    if (version.ok()) reply->set_catalog_version(*version);
    return version.status();
  });
}

}  // namespace kdb::meta
