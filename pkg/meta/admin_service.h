// The gRPC Admin service as meta servers offer it.
#pragma once

#include <string>

#include "pkg/member/member_admin.h"
#include "pkg/meta/relocation.h"
#include "pkg/meta/state_hub.h"
#include "pkg/meta/upgrade/finalizer.h"

namespace kdb::meta {

class AdminService final : public member::MemberAdmin {
 public:
  // All references outlive the service.
  AdminService(const datadir::DataDirectory& directory,
               member::MemberHost<member::GroupMember>& host, member::AddressCheck& address,
               const StateHub& hub, Relocation& relocation, const FinalizerOptions& finalize,
               const std::string& version, const obs::Logger& logger, const tls::Policy& tls = {})
      : MemberAdmin(directory, host, address, version, logger, tls),
        hub_(hub),
        relocation_(relocation),
        finalize_(finalize) {}

  grpc::ServerUnaryReactor* OwnSlots(grpc::CallbackServerContext* context,
                                     const shardpb::OwnSlotsRequest* request,
                                     shardpb::OwnSlotsReply* reply) override;
  grpc::ServerUnaryReactor* Query(grpc::CallbackServerContext* context,
                                  const shardpb::QueryRequest* request,
                                  shardpb::QueryReply* reply) override;

 private:
  void FillStatus(member::GroupMember& /*member*/, shardpb::StatusReply* reply) const override {
    reply->set_finalize_after_ms(finalize_.after_ms());
  }
  absl::Status PrepareMove() override { return relocation_.Begin(); }

  const StateHub& hub_;
  Relocation& relocation_;
  const FinalizerOptions finalize_;
};

}  // namespace kdb::meta
