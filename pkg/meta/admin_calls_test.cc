// What every admin call refuses, and in which words; nothing is changed then.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include "pkg/meta/test_cluster_test.h"
#include "pkg/rpc/admin_client.h"
#include "pkg/rpc/channel.h"

namespace kdb::meta {
namespace {

using ::testing::HasSubstr;

struct Row {
  std::string name;  // of the Meta service's method
  std::function<absl::Status(rpc::MetaClient&)> call;
  std::string refusal = {};
};

template <typename Request>
Request For(uint64_t gid, uint64_t member) {
  Request request;
  request.set_gid(gid);
  request.set_member(member);
  if constexpr (requires { request.set_ttl_ms(1); }) request.set_ttl_ms(3600000);
  return request;
}

memberpb::ChangeMembersRequest Remove(uint64_t gid, uint64_t member) {
  memberpb::ChangeMembersRequest request;
  request.set_gid(gid);
  request.mutable_remove()->set_id(member);
  return request;
}

memberpb::ListMembersRequest List(uint64_t gid) {
  memberpb::ListMembersRequest request;
  request.set_gid(gid);
  return request;
}

// Meta, group 1 with two members, of which the second is cordoned, and group 2, which has not
// joined.
class AdminCallsTest : public ::testing::Test {
 protected:
  AdminCallsTest() {
    cluster_.Bootstrap();
    members_[0]->Lead(true, 1);
    spare_[0]->Lead(true, 1);
    rpc::MetaClient& client = cluster_.client();
    EXPECT_EQ(client.Join(1, AddressesOf(members_), kPatience), absl::OkStatus());
    EXPECT_EQ(client.Register(2, AddressesOf(registered_), kPatience), absl::OkStatus());
    EXPECT_EQ(client.Cordon(For<metapb::CordonRequest>(1, 2), kPatience), absl::OkStatus());
  }
  rpc::MetaClient ClientOf(const std::string& cluster_id) {
    return rpc::MetaClient({.seeds = cluster_.addresses(), .cluster_id = cluster_id}, Random(1));
  }
  void ExpectRefused(const Row& row, rpc::MetaClient& client) {
    SCOPED_TRACE(row.name);
    const uint64_t before = cluster_.Catalog().version();
    const absl::Status status = row.call(client);
    EXPECT_FALSE(status.ok());
    EXPECT_THAT(std::string(status.message()), HasSubstr(row.refusal));
    EXPECT_EQ(cluster_.Catalog().version(), before);
  }

  TestCluster cluster_{1};
  std::vector<std::unique_ptr<FakeKv>> members_ = FakeKvs(2), registered_ = FakeKvs(1),
                                       spare_ = FakeKvs(1);
};

TEST_F(AdminCallsTest, EveryAdminCallRefusesAnotherCluster) {
  const std::vector<std::string> spare = AddressesOf(spare_);
  const std::vector<Row> rows = {
      {"Register", [&](auto& meta) { return meta.Register(3, spare, kPatience); }},
      {"Join", [&](auto& meta) { return meta.Join(3, spare, kPatience); }},
      {"Leave", [](auto& meta) { return meta.Leave(2, kPatience); }},
      {"Move", [](auto& meta) { return meta.Move(1, {0}, kPatience); }},
      {"SetGroups", [](auto& meta) { return meta.SetGroups({1}, kPatience); }},
      {"PlanGroups", [](auto& meta) { return meta.PlanGroups({1}, kPatience).status(); }},
      {"SetBalance", [](auto& meta) { return meta.SetBalance({}, kPatience); }},
      {"ListWeights", [](auto& meta) { return meta.ListWeights(false, kPatience).status(); }},
      {"CancelMoves", [](auto& meta) { return meta.CancelMoves(0, kPatience).status(); }},
      {"ListMoves", [](auto& meta) { return meta.ListMoves(kPatience).status(); }},
      {"ListCrossSlot", [](auto& meta) { return meta.ListCrossSlot(kPatience).status(); }},
      {"FinalizeUpgrade", [](auto& meta) { return meta.FinalizeUpgrade(kPatience); }},
      {"ForgetCommands", [](auto& meta) { return meta.ForgetCommands({}, kPatience); }},
      {"ReportProxy", [](auto& meta) { return meta.ReportProxy({}, kPatience).status(); }},
      {"ReportBackup", [](auto& meta) { return meta.ReportBackup({}, kPatience); }},
      {"ChangeRole", [](auto& meta) { return meta.ChangeRole({}, kPatience).status(); }},
      {"ReportArchive", [](auto& meta) { return meta.ReportArchive(kPatience); }},
      {"ReportStandby", [](auto& meta) { return meta.ReportStandby({}, kPatience); }},
      {"ListUsers", [](auto& meta) { return meta.ListUsers(kPatience).status(); }},
      {"ChangeUsers", [](auto& meta) { return meta.ChangeUsers({}, kPatience).status(); }},
      {"ConfirmUsers",
       [](auto& meta) {
         metapb::ConfirmUsersRequest request;
         request.set_cluster_id("nobody");
         return meta.ConfirmUsers([&](const auto&) { return std::optional(request); }, kPatience);
       }},
      {"Query", [](auto& meta) { return meta.Query(kPatience).status(); }},
      {"TransferLeader", [](auto& meta) { return meta.TransferLeader(0, 1, kPatience); }},
      {"Cordon",
       [](auto& meta) { return meta.Cordon(For<metapb::CordonRequest>(1, 2), kPatience); }},
      {"Uncordon",
       [](auto& meta) { return meta.Uncordon(For<metapb::UncordonRequest>(1, 2), kPatience); }},
      {"ChangeMembers",
       [](auto& meta) { return meta.ChangeMembers(Remove(0, 1), kPatience).status(); }},
      {"ListMembers", [](auto& meta) { return meta.ListMembers(List(0), kPatience).status(); }},
      {"Report", [](auto& meta) { return meta.Report({}, kPatience).status(); }},
  };
  // Bootstrap makes the cluster; who watches is told which one it is.
  std::set<std::string> missing;
  const auto* service = metapb::QueryRequest::descriptor()->file()->service(0);
  for (int i = 0; i < service->method_count(); ++i) missing.insert(service->method(i)->name());
  for (const Row& row : rows) missing.erase(row.name);
  EXPECT_THAT(missing, ::testing::ElementsAre("Bootstrap", "Watch"));

  rpc::MetaClient stranger = ClientOf("nobody");
  const std::string refusal = fmt::format(
      "this is cluster {}, not nobody: call a server of that cluster; nothing was changed",
      cluster_.Catalog().cluster_id());
  for (const Row& row : rows) ExpectRefused({row.name, row.call, refusal}, stranger);

  // Those that make sense here are carried out when they name this one.
  rpc::MetaClient named = ClientOf(cluster_.Catalog().cluster_id());
  for (const char* name : {"Register", "Join", "Leave", "Move", "Query", "TransferLeader"}) {
    auto row = std::find_if(rows.begin(), rows.end(), [&](const Row& r) { return r.name == name; });
    EXPECT_EQ(row->call(named), absl::OkStatus()) << name;
  }
}

TEST_F(AdminCallsTest, TheLeaderDatesAReportedBackup) {
  metapb::ReportBackupRequest report;
  report.set_id("first");
  report.set_took_ms(1500);
  const SystemClock clock;
  const int64_t before_ms = clock.WallMillis();
  ASSERT_EQ(cluster_.client().ReportBackup(report, kPatience), absl::OkStatus());
  const catalog::Backups noted = cluster_.Catalog().backups();
  EXPECT_EQ(noted.newest(), "first");
  EXPECT_EQ(noted.took_ms(), 1500);
  EXPECT_GE(noted.ended_ms(), before_ms);
  EXPECT_LE(noted.ended_ms(), clock.WallMillis());
}

TEST(FloorTest, OlderProxiesAndToolsAreRefusedWithTheStep) {
  TestCluster cluster(1, shard::kFloor.meta);
  cluster.Bootstrap();
  metapb::ReportProxyRequest report;
  report.set_proxy("old");
  report.set_known_apply_level(shard::kFloor.groups - 1);
  EXPECT_THAT(cluster.client().ReportProxy(report, kPatience).status().ToString(),
              HasSubstr("this proxy runs a release before"));
  EXPECT_EQ(cluster.client().ListCrossSlot(kPatience)->proxies(), 1u);

  const auto stub = metapb::Meta::NewStub(rpc::NewChannel(cluster.addresses()[0], "test"));
  grpc::ClientContext context;
  metapb::FinalizeUpgradeReply reply;
  EXPECT_THAT(stub->FinalizeUpgrade(&context, {}, &reply).error_message(),
              HasSubstr("this tool runs a release before"));
  EXPECT_EQ(cluster.Catalog().apply_level(), shard::kFloor.meta);
}

TEST_F(AdminCallsTest, RefusalsNameTheGroupsAndMembersThatThereAre) {
  const std::string no_group = "there is no group 9: the groups are 1,2";
  const std::string no_member = "group 1 has no member 7: its members are 1,2";
  const std::string no_meta = "the meta group has no member 7: its members are 1";
  const std::string not_joined =
      "group 2 is registered but has not joined, so it has no members yet";
  std::vector<Row> rows = {
      {"SetGroups",
       [](auto& meta) {
         return meta.SetGroups({1, 9}, kPatience);
       },
       no_group},
      {"Move", [](auto& meta) { return meta.Move(9, {0}, kPatience); }, no_group},
      {"Move", [](auto& meta) { return meta.Move(2, {0}, kPatience); },
       "group 2 has not joined the cluster: join it first"},
      {"ListMembers", [](auto& meta) { return meta.ListMembers(List(9), kPatience).status(); },
       no_group},
      {"ChangeMembers",
       [](auto& meta) { return meta.ChangeMembers(Remove(9, 1), kPatience).status(); }, no_group},
      {"ChangeMembers",
       [](auto& meta) { return meta.ChangeMembers(Remove(0, 7), kPatience).status(); }, no_meta},
  };
  struct Unknown {
    uint64_t gid, member;
    std::string refusal;
  };
  for (const auto& [gid, member, refusal] : std::vector<Unknown>{
           {9, 1, no_group}, {2, 1, not_joined}, {1, 7, no_member}, {0, 7, no_meta}}) {
    // A shard group's leader judges the target itself.
    if (refusal != no_member) {
      rows.push_back({"TransferLeader",
                      [gid = gid, member = member](auto& meta) {
                        return meta.TransferLeader(gid, member, kPatience);
                      },
                      refusal});
    }
    rows.push_back({"Cordon",
                    [request = For<metapb::CordonRequest>(gid, member)](auto& meta) {
                      return meta.Cordon(request, kPatience);
                    },
                    refusal});
    rows.push_back({"Uncordon",
                    [request = For<metapb::UncordonRequest>(gid, member)](auto& meta) {
                      return meta.Uncordon(request, kPatience);
                    },
                    refusal});
  }
  for (const Row& row : rows) ExpectRefused(row, cluster_.client());
}

TEST_F(AdminCallsTest, WhoIsToJoinIsAskedOnlyAtAddressesThatMakeSense) {
  const std::string spare = spare_[0]->address();
  const std::vector<std::pair<std::vector<std::string>, std::string>> wrong = {
      {std::vector<std::string>(16, spare), "a group has 1 to 15 servers, not 16"},
      {{spare, spare}, "server " + spare + " is named twice"},
      // gRPC would take it; members among themselves do not.
      {{"ipv4:" + spare}, "'ipv4:" + spare + "' is not host:port"},
  };
  for (const auto& [addresses, refusal] : wrong) {
    for (const char* name : {"Register", "Join"}) {
      ExpectRefused({name,
                     [&, &addresses = addresses](auto& meta) {
                       return *name == 'J' ? meta.Join(3, addresses, kPatience)
                                           : meta.Register(3, addresses, kPatience);
                     },
                     refusal},
                    cluster_.client());
    }
  }
  memberpb::ChangeMembersRequest add;
  add.mutable_add()->set_address("ipv4:" + spare);
  ExpectRefused(
      {"ChangeMembers", [&](auto& meta) { return meta.ChangeMembers(add, kPatience).status(); },
       "'ipv4:" + spare + "' is not host:port"},
      cluster_.client());
  EXPECT_EQ(spare_[0]->identified(), 0);
}

TEST_F(AdminCallsTest, ACallThatIsTooLargeForTheLogIsRefused) {
  metapb::ReportRequest report;
  report.set_cluster_id(cluster_.Catalog().cluster_id());
  report.set_gid(1);
  report.set_members_index(9);
  report.add_members()->set_name(std::string(1 << 20, 'x'));
  ExpectRefused({"Report", [&](auto& meta) { return meta.Report(report, kPatience).status(); },
                 "the limit is 1048576"},
                cluster_.client());
}

TEST_F(AdminCallsTest, SoDoesAServerThatIsAskedItself) {
  rpc::AdminClient admin;
  shardpb::TransferLeaderRequest request;
  std::string hint;
  auto refusal = [&] {
    return std::string(
        admin.TransferLeader(cluster_.addresses()[0], request, kPatience, &hint).message());
  };
  EXPECT_THAT(refusal(), HasSubstr("node 0 is no member: the members are 1"));
  request.set_target(7);
  EXPECT_THAT(refusal(), HasSubstr("node 7 is no member: the members are 1"));
  request.set_cluster_id("nobody");
  EXPECT_THAT(refusal(), HasSubstr("of cluster nobody: call a member of that group"));
}

}  // namespace
}  // namespace kdb::meta
