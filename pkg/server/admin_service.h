// The Admin service of a kv server.
#pragma once

#include <string>

#include "pkg/member/member_admin.h"
#include "pkg/server/catalog_cache.h"

namespace kdb::server {

// Thread-safe. Calls are short; those that wait for the log or for the start of the member complete
// in callbacks.
class AdminService final : public member::MemberAdmin {
 public:
  // All references outlive the service.
  AdminService(const datadir::DataDirectory& directory,
               member::MemberHost<member::GroupMember>& host, member::AddressCheck& address,
               const CatalogCache& catalog, const std::string& version, const obs::Logger& logger,
               const tls::Policy& tls = {})
      : MemberAdmin(directory, host, address, version, logger, tls), catalog_(catalog) {}

  grpc::ServerUnaryReactor* AcceptBirth(grpc::CallbackServerContext*,
                                        const shardpb::AcceptBirthRequest*,
                                        shardpb::AcceptBirthReply*) override;
  grpc::ServerUnaryReactor* OwnSlots(grpc::CallbackServerContext*, const shardpb::OwnSlotsRequest*,
                                     shardpb::OwnSlotsReply*) override;
  grpc::ServerUnaryReactor* Query(grpc::CallbackServerContext*, const shardpb::QueryRequest*,
                                  shardpb::QueryReply*) override;

 private:
  void FillStatus(member::GroupMember& member, shardpb::StatusReply* reply) const override;
  std::string follows() const override { return catalog_.cluster_id(); }

  const CatalogCache& catalog_;
};

}  // namespace kdb::server
