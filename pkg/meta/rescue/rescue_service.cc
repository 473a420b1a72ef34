#include "pkg/meta/rescue/rescue_service.h"

#include "pkg/meta/meta_service.h"

namespace kdb::meta {

grpc::ServerUnaryReactor* RescueService::Survey(grpc::CallbackServerContext* context,
                                                const rescuepb::SurveyRequest* request,
                                                rescuepb::SurveyReply* reply) {
  return MetaService::RunOn(calls_, context, [this, request, reply](SteadyTime deadline) {
    return operations_.SurveyRescue(*request, deadline, reply);
  });
}

grpc::ServerUnaryReactor* RescueService::Step(grpc::CallbackServerContext* context,
                                              const rescuepb::StepRequest* request,
                                              rescuepb::StepReply* reply) {
  return MetaService::RunOn(calls_, context, [this, request, reply](SteadyTime deadline) {
    return operations_.StepRescue(*request, deadline, reply);
  });
}

}  // namespace kdb::meta
