#include "pkg/ctl/cluster.h"

#include <gmock/gmock.h>
#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "pkg/ctl/status/survey.h"
#include "pkg/rpc/channel.h"
#include "pkg/shard/feature_versions.h"
#include "proto/shard.grpc.pb.h"

namespace kdb::ctl {
namespace {

// Answers as meta, and as the member that has the directory "new".
class Server final : public metapb::Meta::Service, public shardpb::Admin::Service {
 public:
  explicit Server(shardpb::StatusReply status = Follower()) : status_(std::move(status)) {
    grpc::ServerBuilder builder;
    builder.RegisterService(static_cast<metapb::Meta::Service*>(this));
    builder.RegisterService(static_cast<shardpb::Admin::Service*>(this));
    int port = 0;
    server_ = *rpc::StartServer(builder, "127.0.0.1:0", &port);
    address_ = "127.0.0.1:" + std::to_string(port);
  }
  const std::string& address() const { return address_; }

  static shardpb::StatusReply Follower() {
    shardpb::StatusReply status;
    status.set_uuid("new");
    status.set_role("follower");
    return status;
  }

 private:
  using shardpb::Admin::Service::Query;
  grpc::Status Query(grpc::ServerContext*, const metapb::QueryRequest*,
                     metapb::QueryReply* reply) override {
    for (const char* uuid : {"old", "new"}) {
      catalog::Member* member = reply->mutable_catalog()->mutable_meta()->add_members();
      member->set_uuid(uuid);
      member->set_address(address_);
    }
    return grpc::Status::OK;
  }
  grpc::Status Status(grpc::ServerContext*, const shardpb::StatusRequest*,
                      shardpb::StatusReply* reply) override {
    *reply = status_;
    return grpc::Status::OK;
  }

  const shardpb::StatusReply status_;
  std::string address_;
  std::unique_ptr<grpc::Server> server_;
};

TEST(ClusterTest, ADeadMemberIsNotTakenForItsReplacementAtTheSameAddress) {
  Server server;
  ClusterOptions options;
  options.meta = {server.address()};
  options.output = Output::kJson;
  Cluster cluster(options);
  ::testing::internal::CaptureStdout();
  const absl::Status status = cluster.Status();
  const std::string printed = ::testing::internal::GetCapturedStdout();
  ASSERT_TRUE(status.ok()) << status;
  const auto members = nlohmann::json::parse(printed)["members"];
  EXPECT_EQ(members[0]["role"], "unknown");
  EXPECT_EQ(members[0]["trouble"], "a server with another data directory answers at this address");
  EXPECT_EQ(members[1]["role"], "follower");
}

TEST(ClusterTest, ASecondRunIsNamedEvenIfItsMemberIsSilent) {
  shardpb::StatusReply witness = Server::Follower();
  (*witness.mutable_second_runs())[0] = "10.0.0.9";
  Server server(witness);
  ClusterOptions options;
  options.meta = {server.address()};
  options.output = Output::kJson;
  ::testing::internal::CaptureStdout();
  const absl::Status status = Cluster(options).Status();
  const std::string printed = ::testing::internal::GetCapturedStdout();
  ASSERT_TRUE(status.ok()) << status;
  EXPECT_EQ(nlohmann::json::parse(printed)["members"][0]["second_runs"].dump(), R"(["10.0.0.9"])");
}

TEST(ClusterTest, AMemberBelowTheFloorGetsTheUpgradeStep) {
  shardpb::StatusReply old = Server::Follower();
  old.set_known_apply_level(shard::kFloor.meta - 1);
  (*old.mutable_second_runs())[0] = "10.0.0.9";
  const Server server(old);
  catalog::Catalog catalog;
  catalog::Member* member = catalog.mutable_meta()->add_members();
  member->set_uuid("new");
  member->set_address(server.address());
  const MemberRow row = AskMembers(catalog, {}).at(0);
  EXPECT_TRUE(row.trouble.starts_with("it runs a release before")) << row.trouble;
  EXPECT_TRUE(row.second_runs.empty());
}

TEST(ClusterTest, LagCountsEntriesThatAMemberHasNotReceived) {
  shardpb::StatusReply stuck = Server::Follower();
  stuck.set_last_index(50);
  stuck.set_applied(50);
  shardpb::StatusReply leads = stuck;
  leads.set_role("leader");
  leads.set_last_index(201);
  leads.set_commit(200);
  leads.set_applied(200);
  const Server follower(stuck), leader(leads);
  catalog::Catalog catalog;
  for (const Server* server : {&follower, &leader}) {
    catalog::Member* member = catalog.mutable_meta()->add_members();
    member->set_uuid("new");
    member->set_address(server->address());
  }
  const auto members = nlohmann::json::parse(StatusOf(catalog, {}).json)["members"];
  EXPECT_EQ(members[0]["lag"], 150);
  EXPECT_EQ(members[1]["lag"], 1);
}

TEST(ClusterTest, StatusMentionsAnUpgradeOnlyWhileItIsOpen) {
  const auto text_of = [](uint32_t known, uint32_t level) {
    shardpb::StatusReply status = Server::Follower();
    status.set_known_apply_level(known);
    const Server server(status);
    catalog::Catalog catalog;
    catalog.set_apply_level(level);
    catalog::Member* member = catalog.mutable_meta()->add_members();
    member->set_uuid("new");
    member->set_address(server.address());
    return StatusOf(catalog, {}).text;
  };
  EXPECT_THAT(text_of(8, 8), ::testing::Not(::testing::HasSubstr("upgrade")));
  EXPECT_THAT(text_of(9, 7), ::testing::HasSubstr("upgrade: unknown, because meta's leader"));
  EXPECT_THAT(text_of(9, 8), ::testing::HasSubstr("upgrade: unknown, because meta's leader"));
  EXPECT_THAT(text_of(9, 9), ::testing::Not(::testing::HasSubstr("upgrade")));
}

TEST(ClusterTest, StatusNamesASickMemberAndTheReason) {
  shardpb::StatusReply leads = Server::Follower();
  leads.set_role("leader");
  shardpb::MemberStatus& seen = *leads.add_progress();
  seen.set_id(2);
  seen.set_sickness("slow");
  seen.set_sickness_reason("why");
  const Server leader(leads), follower;
  catalog::Catalog catalog;
  for (const Server* server : {&leader, &follower}) {
    catalog::Member* member = catalog.mutable_meta()->add_members();
    member->set_id(catalog.meta().members_size());
    member->set_uuid("new");
    member->set_address(server->address());
  }
  const StatusPages pages = StatusOf(catalog, {});
  EXPECT_THAT(pages.text, ::testing::HasSubstr("2 at " + follower.address() + ": slow: why\n"));
  const auto members = nlohmann::json::parse(pages.json)["members"];
  EXPECT_EQ(members[0]["sickness"], "");
  EXPECT_EQ(members[1]["sickness"], "slow");
}

TEST(ClusterTest, AnOutageFailsOnlyTheCheck) {
  Server server;
  ClusterOptions options;
  options.meta = {server.address()};
  options.output = Output::kJson;
  for (const bool check : {false, true}) {
    ::testing::internal::CaptureStdout();
    const absl::Status status = Cluster(options).Status(check);
    const auto printed = nlohmann::json::parse(::testing::internal::GetCapturedStdout());
    EXPECT_EQ(status.code(), check ? absl::StatusCode::kFailedPrecondition : absl::StatusCode::kOk);
    EXPECT_EQ(printed["outages"][0]["kind"], "no_meta_leader");
  }
}

TEST(ClusterTest, StatusSaysWhyAMemberIsUnknown) {
  catalog::Catalog catalog;
  catalog.mutable_meta()->add_members()->set_address(Server().address());
  EXPECT_THAT(StatusOf(catalog, {}).text, ::testing::HasSubstr(": no answer: cannot connect to"));
}

}  // namespace
}  // namespace kdb::ctl
