// The gRPC Rescue service, by which kdb-backup records the steps of a rescue.
#pragma once

#include <grpcpp/grpcpp.h>

#include "pkg/meta/operations.h"
#include "pkg/meta/worker_pool.h"
#include "proto/rescue.grpc.pb.h"

namespace kdb::meta {

class RescueService final : public rescuepb::Rescue::CallbackService {
 public:
  // Both outlive the service.
  RescueService(Operations& operations, WorkerPool& calls)
      : operations_(operations), calls_(calls) {}

  grpc::ServerUnaryReactor* Survey(grpc::CallbackServerContext* context,
                                   const rescuepb::SurveyRequest* request,
                                   rescuepb::SurveyReply* reply) override;
  grpc::ServerUnaryReactor* Step(grpc::CallbackServerContext* context,
                                 const rescuepb::StepRequest* request,
                                 rescuepb::StepReply* reply) override;

 private:
  Operations& operations_;
  WorkerPool& calls_;
};

}  // namespace kdb::meta
