#include "pkg/proxy/auth/confirmer.h"

#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include <atomic>
#include <map>

#include "pkg/rpc/channel.h"
#include "proto/meta.grpc.pb.h"

namespace kdb::proxy {
namespace {

// A leader whose catalog has version 7.
class Leader final : public metapb::Meta::Service {
 public:
  using Stream = grpc::ServerReaderWriter<metapb::ConfirmUsersReply, metapb::ConfirmUsersRequest>;

  grpc::Status ConfirmUsers(grpc::ServerContext*, Stream* stream) override {
    metapb::ConfirmUsersReply reply;
    reply.set_catalog_version(7);
    for (metapb::ConfirmUsersRequest request; stream->Read(&request); stream->Write(reply)) {
      MutexLock lock(mu_);
      ++messages_[request.catalog_version()];
      heard_.NotifyAll();
    }
    return grpc::Status::OK;
  }
  // Returns whether this version was confirmed three times within a minute.
  bool HearsThrice(uint64_t version) {
    const auto until = std::chrono::steady_clock::now() + std::chrono::minutes(1);
    MutexLock lock(mu_);
    while (messages_[version] < 3 && heard_.WaitUntil(mu_, until)) {
    }
    return messages_[version] >= 3;
  }

 private:
  Mutex mu_;
  CondVar heard_;
  std::map<uint64_t, int> messages_ ABSL_GUARDED_BY(mu_);  // by version
};

TEST(UsersConfirmerTest, WantsACatalogOnlyWhileItIsBehindTheLeader) {
  Leader leader;
  grpc::ServerBuilder builder;
  builder.RegisterService(&leader);
  int port = 0;
  const std::unique_ptr<grpc::Server> server = *rpc::StartServer(builder, "127.0.0.1:0", &port);
  const auto meta = std::make_shared<rpc::MetaClient>(
      rpc::MetaClientOptions{.seeds = {"127.0.0.1:" + std::to_string(port)}}, Random(1));
  std::atomic<int> wanted = 0;
  UsersConfirmer confirmer([&meta] { return std::shared_ptr(meta); });
  confirmer.SetCatalogWanted([&wanted] { ++wanted; });
  metapb::ConfirmUsersRequest request;
  request.set_catalog_version(6);
  confirmer.Confirm(request);
  ASSERT_TRUE(leader.HearsThrice(6));
  request.set_catalog_version(7);
  confirmer.Confirm(request);
  EXPECT_GT(wanted.exchange(0), 0);
  ASSERT_TRUE(leader.HearsThrice(7));
  EXPECT_EQ(wanted.load(), 0);
}

}  // namespace
}  // namespace kdb::proxy
