#include "pkg/server/admin_service.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/base/damage.h"
#include "pkg/rpc/admin_client.h"
#include "pkg/rpc/channel.h"
#include "pkg/testing/disk/memory_file_system.h"
#include "pkg/testing/manual.h"

namespace kdb::server {
namespace {

using ::testing::HasSubstr;

constexpr std::chrono::milliseconds kPatience{60000};

// Its member never runs. GCC 12 crashes if a member's initializer builds these parts.
member::MemberHost<member::GroupMember>::Parts IdleHostParts(datadir::DataDirectory& directory,
                                                             obs::Registry& metrics) {
  return {.directory = directory,
          .metrics = metrics,
          .logger = obs::NullLogger(),
          .start = nullptr,
          .started = nullptr,
          .end = nullptr,
          .keep_vote = [](member::GroupMember&) {},
          .start_voter = [] { return std::unique_ptr<member::GroupMember>(); },
          .drop_vote = [](const absl::Status&) {}};
}

class AdminServiceTest : public ::testing::Test {
 protected:
  AdminServiceTest() {
    grpc::ServerBuilder builder;
    rpc::ConfigureServer(builder);
    builder.RegisterService(&service_);
    int port = 0;
    server_ = *rpc::StartServer(builder, "127.0.0.1:0", &port);
    address_ = fmt::format("127.0.0.1:{}", port);
  }
  ~AdminServiceTest() override { server_->Shutdown(std::chrono::system_clock::now()); }

  void BeBornInto(const std::string& cluster_id) {
    catalog::BirthCertificate birth;
    birth.set_cluster_id(cluster_id);
    birth.set_gid(1);
    birth.add_members()->set_id(1);
    birth.mutable_members(0)->set_uuid(directory_->identity().uuid);
    ASSERT_EQ(directory_->AcceptBirth(birth), absl::OkStatus());
  }
  std::string TransferLeader() {
    shardpb::TransferLeaderRequest request;
    request.set_target(1);
    std::string hint;
    return admin_.TransferLeader(address_, request, kPatience, &hint).ToString();
  }
  std::string SetLogLevel(const std::string& cluster_id) {
    shardpb::SetLogLevelRequest request;
    request.set_level("info");
    request.set_cluster_id(cluster_id);
    return admin_.SetLogLevel(address_, request, kPatience).ToString();
  }

  MemoryFileSystem fs_;
  Random random_{1};
  std::unique_ptr<datadir::DataDirectory> directory_ =
      *datadir::DataDirectory::Open(fs_, "/data", datadir::ServerKind::kKv, random_);
  obs::Registry metrics_;
  member::MemberHost<member::GroupMember> host_{IdleHostParts(*directory_, metrics_)};
  CatalogCache catalog_{fs_, "/catalog", obs::NullLogger()};
  rpc::AdminClient admin_;
  testing::ManualExecutor executor_;
  testing::ManualClock clock_;
  member::AddressCheck address_check_{{.place = nullptr,
                                       .on_proven = nullptr,
                                       .admin = admin_,
                                       .executor = executor_,
                                       .clock = clock_,
                                       .logger = obs::NullLogger()}};
  AdminService service_{*directory_, host_, address_check_, catalog_, "test", obs::NullLogger()};
  std::unique_ptr<grpc::Server> server_;
  std::string address_;
};

TEST_F(AdminServiceTest, CallsForAnotherClusterAreRefused) {
  EXPECT_THAT(SetLogLevel("nobody"),
              HasSubstr("this is a server without a cluster, not nobody: call a server of"));
  catalog_.Adopt("c1");  // it hears from meta, and waits for its birth
  EXPECT_EQ(SetLogLevel("c1"), "OK");
  BeBornInto("c1");
  EXPECT_THAT(SetLogLevel("nobody"),
              HasSubstr("this is cluster c1, not nobody: call a server of that cluster; nothing"));
  for (const char* meant : {"", "c1"}) EXPECT_EQ(SetLogLevel(meant), "OK");
}

TEST_F(AdminServiceTest, CallsForTheMemberSayWhyThereIsNone) {
  EXPECT_THAT(TransferLeader(),
              HasSubstr("this server is passive: it has no membership record yet"));
  BeBornInto("c1");
  EXPECT_THAT(TransferLeader(), HasSubstr("the member is starting: retry the call"));
  ASSERT_FALSE(directory_->EnterQuarantine(DamageError("a bad block")).ok());
  EXPECT_THAT(TransferLeader(), HasSubstr("quarantine: a bad block"));
}

TEST_F(AdminServiceTest, APassiveServerRefusesToCompactUnlikeAnOlderRelease) {
  const absl::Status refusal = admin_.Compact({address_}, {}, kPatience).at(0).status();
  EXPECT_TRUE(absl::IsUnavailable(refusal));
  EXPECT_THAT(refusal.ToString(), HasSubstr("this server is passive"));
}

}  // namespace
}  // namespace kdb::server
