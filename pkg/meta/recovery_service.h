// The gRPC Recovery service, by which `kdbctl recover` gives a new meta group the old catalog.
#pragma once

#include <grpcpp/grpcpp.h>

#include "pkg/meta/operations.h"
#include "pkg/meta/worker_pool.h"
#include "proto/recovery.grpc.pb.h"

namespace kdb::meta {

class RecoveryService final : public recoverypb::Recovery::CallbackService {
 public:
  // Both outlive the service.
  RecoveryService(Operations& operations, WorkerPool& calls)
      : operations_(operations), calls_(calls) {}

  grpc::ServerUnaryReactor* Recover(grpc::CallbackServerContext* context,
                                    const recoverypb::RecoverRequest* request,
                                    recoverypb::RecoverReply* reply) override;

 private:
  Operations& operations_;
  WorkerPool& calls_;
};

}  // namespace kdb::meta
