#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/meta/catalog_text_test.h"
#include "pkg/meta/recovery_rules.h"
#include "pkg/meta/test_cluster_test.h"
#include "pkg/rpc/admin_client.h"
#include "pkg/rpc/channel.h"
#include "proto/recovery.grpc.pb.h"

namespace kdb::meta {
namespace {

constexpr uint64_t kTestIndexBase = 1000;

// Group 1 has its founder and slots 0-9. The members of group 2 have changed.
catalog::Catalog LostCatalog(const std::string& address = "a:1") {
  catalog::Catalog lost = InitialState(MetaBirth()).catalog();
  lost.set_version(50);
  lost.add_retired(7);
  for (uint64_t gid : {1, 2}) {
    catalog::Group* group = lost.add_groups();
    group->set_gid(gid);
    group->set_state(catalog::Group::JOINED);
    group->set_members_index(gid - 1);
    group->set_leader(1);
    group->add_members()->set_id(1);
    group->mutable_members(0)->set_address(address);
  }
  catalog::SlotRange* range = lost.add_slots();
  range->set_last(9);
  range->set_gid(1);
  range->set_epoch(40);
  return lost;
}

class RecoveryRulesTest : public ::testing::Test {
 protected:
  RecoveryRulesTest() {
    catalog::BirthCertificate birth = MetaBirth();
    for (catalog::Member& member : *birth.mutable_members()) member.set_id(member.id() + 3);
    state_ = InitialState(birth);
    *recover_.mutable_recover()->mutable_catalog() = LostCatalog();
    recover_.mutable_recover()->set_index_base(kTestIndexBase);
  }

  // The first one has index 2.
  std::string Apply(const metalog::Command& command) {
    return ApplyCommand(command, ++index_, &state_).message();
  }
  std::string Apply(const std::string& line) { return Apply(*ParseCommand(line)); }
  catalog::Catalog& lost() { return *recover_.mutable_recover()->mutable_catalog(); }

  metalog::State state_;
  metalog::Command recover_;
  uint64_t index_ = 1;
};

TEST_F(RecoveryRulesTest, AllNumbersStartAboveTheBase) {
  EXPECT_EQ(Apply("raise level=3"), "");
  EXPECT_TRUE(AwaitsRecovery(state_));
  EXPECT_EQ(Apply(recover_), "");
  const catalog::Catalog& now = state_.catalog();
  EXPECT_EQ(now.version(), kTestIndexBase + 3);
  EXPECT_EQ(now.meta().members(0).id(), 4u);
  EXPECT_EQ(now.apply_level(), 3u);
  EXPECT_THAT(now.retired(), ::testing::ElementsAre(7));
  EXPECT_NE(FindBirth(state_, 1), nullptr);
  EXPECT_EQ(FindBirth(state_, 2), nullptr);
  EXPECT_EQ(Apply("plan steps=1>2:0-3"), "");
  EXPECT_EQ(now.moves(0).index(), kTestIndexBase + 4);
  // A repeated recovery takes nothing back.
  EXPECT_EQ(Apply(recover_), "");
  EXPECT_EQ(now.version(), kTestIndexBase + 4);
  EXPECT_EQ(now.moves_size(), 1);
}

TEST_F(RecoveryRulesTest, TheRoleStaysAndItsIndexesLieBelowTheBase) {
  EXPECT_EQ(Apply("raise level=8"), "");
  lost().mutable_demotion()->set_index(kTestIndexBase + 1);
  EXPECT_THAT(Apply(recover_), ::testing::HasSubstr("must be above 1001"));
  lost().mutable_demotion()->set_index(45);
  lost().set_reopened(kTestIndexBase + 2);
  EXPECT_THAT(Apply(recover_), ::testing::HasSubstr("must be above 1002"));
  lost().set_reopened(44);
  lost().add_voided("c2");
  lost().mutable_standby()->set_promoted(true);
  lost().mutable_standby()->set_renounced(2 * kTestIndexBase);  // an index of another cluster
  EXPECT_EQ(Apply(recover_), "");
  const catalog::Catalog& now = state_.catalog();
  EXPECT_EQ(now.demotion().index(), 45);
  EXPECT_EQ(now.reopened(), 44);
  EXPECT_THAT(now.voided(), ::testing::ElementsAre("c2"));
  EXPECT_EQ(now.standby().renounced(), 2 * kTestIndexBase);
  EXPECT_EQ(Apply("role reopen { demotion: 45 }"), "");
  EXPECT_GT(now.reopened(), kTestIndexBase);
}

TEST_F(RecoveryRulesTest, ItNeedsItsLevelAndAGroupThatAwaitsIt) {
  EXPECT_THAT(Apply(recover_), ::testing::HasSubstr("needs apply level 3"));
  state_ = InitialState(MetaBirth());
  EXPECT_EQ(Apply("raise level=3"), "");
  EXPECT_THAT(Apply(recover_), ::testing::HasSubstr("never lost"));
}

TEST_F(RecoveryRulesTest, ABadCatalogChangesNothing) {
  EXPECT_EQ(Apply("raise level=3"), "");
  const std::string before = state_.SerializeAsString();
  catalog::Move* move = lost().add_moves();
  move->set_from(2);
  move->set_to(1);
  move->add_slots(0);
  EXPECT_THAT(Apply(recover_), ::testing::HasSubstr("does not fit"));
  move->add_slots(1024);
  EXPECT_THAT(Apply(recover_), ::testing::HasSubstr("out of range"));
  lost().mutable_slots(0)->set_gid(9);
  EXPECT_THAT(Apply(recover_), ::testing::HasSubstr("not in the catalog"));
  recover_.mutable_recover()->set_index_base(40);
  EXPECT_THAT(Apply(recover_), ::testing::HasSubstr("must be above 40"));
  lost().set_hash_seed(0, 99);
  EXPECT_THAT(Apply(recover_), ::testing::HasSubstr("hash seed"));
  EXPECT_EQ(state_.SerializeAsString(), before);
}

// Makes the only server the successor of a lost meta group.
void FoundAgain(TestCluster& cluster) {
  const std::string address = cluster.addresses()[0];
  rpc::AdminClient admin;
  catalog::BirthCertificate birth = MetaBirth();
  birth.clear_members();
  birth.add_members()->set_id(4);
  birth.mutable_members(0)->set_address(address);
  birth.mutable_members(0)->set_uuid(admin.Identify({address}, kPatience)[0]->uuid());
  ASSERT_TRUE(admin.AcceptBirth({address}, birth, kPatience)[0].ok());
}

TEST(RecoveryCallTest, ANewGroupServesNothingUntilItHasTheCatalog) {
  TestCluster cluster(1);
  FakeKv kv;
  kv.Lead(true, 1);
  FoundAgain(cluster);
  cluster.process(0).Upgrade(kApplyLevel);  // a restart changes nothing

  const auto channel = rpc::NewChannel(cluster.addresses()[0], "test");
  const auto stub = metapb::Meta::NewStub(channel);
  const auto refused = [](const grpc::Status& status) {
    return status.error_message().find("kdbctl recover") != std::string::npos;
  };
  Eventually("the refusal of a call", [&] {
    grpc::ClientContext context;
    metapb::UsersReply users;
    const grpc::Status status = stub->ListUsers(&context, {}, &users);
    EXPECT_FALSE(status.ok());
    return refused(status);
  });
  grpc::ClientContext query, watch;
  metapb::QueryReply queried;
  EXPECT_TRUE(refused(stub->Query(&query, {}, &queried)));
  EXPECT_TRUE(refused(stub->Watch(&watch, {})->Finish()));

  recoverypb::RecoverRequest request;
  *request.mutable_catalog() = LostCatalog(kv.address());
  request.mutable_catalog()->mutable_groups(0)->set_members_index(1);
  request.set_index_base(kTestIndexBase);
  Eventually("the recovery", [&] {
    grpc::ClientContext context;
    recoverypb::RecoverReply reply;
    return recoverypb::Recovery::NewStub(channel)->Recover(&context, request, &reply).ok();
  });
  // Group 2 gets first slots although its certificate is not known.
  ASSERT_EQ(cluster.client().Move(2, {10}, kPatience), absl::OkStatus());
  EXPECT_GT(kv.owned().at(0).assignment(), kTestIndexBase);
  EXPECT_EQ(cluster.Catalog().apply_level(), shard::kFloor.meta);
  EXPECT_EQ(kv.owned().at(0).meta_level(), shard::kFloor.meta);
}

TEST(RecoveredVersionTest, ACatalogNeedsServersOfItsReleaseAndKeepsItsVersion) {
  TestCluster cluster(1, shard::kFloor.meta);
  FakeKv kv;
  kv.Lead(true, 1);
  FoundAgain(cluster);
  recoverypb::RecoverRequest request;
  *request.mutable_catalog() = LostCatalog(kv.address());
  request.mutable_catalog()->set_apply_level(shard::kFinalized.meta);
  request.mutable_catalog()->mutable_backups()->set_count(1);
  request.mutable_catalog()->mutable_groups(0)->set_members_index(1);
  request.set_index_base(kTestIndexBase);
  const auto stub = recoverypb::Recovery::NewStub(rpc::NewChannel(cluster.addresses()[0], "test"));
  const auto recover = [&] {
    grpc::ClientContext context;
    recoverypb::RecoverReply reply;
    return stub->Recover(&context, request, &reply);
  };
  Eventually("the refusal", [&] {
    return recover().error_message().find("runs an older release") != std::string::npos;
  });
  cluster.process(0).Upgrade(kApplyLevel);
  Eventually("the recovery", [&] { return recover().ok(); });
  EXPECT_EQ(cluster.Catalog().apply_level(), shard::kFinalized.meta);
  EXPECT_TRUE(cluster.Catalog().has_backups());
  EXPECT_EQ(cluster.client().FinalizeUpgrade(kPatience), absl::OkStatus());
  ASSERT_EQ(cluster.client().Move(2, {10}, kPatience), absl::OkStatus());
  EXPECT_EQ(kv.owned().at(0).meta_level(), shard::kFinalized.meta);
}

TEST(BootstrapTest, AClusterIsNewUntilItHasAGroup) {
  TestCluster cluster(1, shard::kFloor.meta);
  cluster.Bootstrap();
  cluster.process(0).Upgrade(kApplyLevel);
  const FakeKv kv;
  ASSERT_EQ(cluster.client().Register(1, {kv.address()}, kPatience), absl::OkStatus());
  EXPECT_EQ(cluster.Catalog().apply_level(), shard::kFinalized.meta);
}

TEST(BootstrapTest, ItTakesAClusterIdAndAHashSeedOnce) {
  TestCluster cluster(3);
  const std::string id = "0a1b2c3d-0000-4000-8000-000000000001";
  metapb::BootstrapRequest request;
  for (const std::string& address : cluster.addresses()) request.add_addresses(address);
  const auto bootstrap = [&] { return cluster.client().Bootstrap(request, kPatience); };
  request.set_new_cluster_id("../other");
  EXPECT_TRUE(absl::IsInvalidArgument(bootstrap().status()));
  request.set_new_cluster_id(id);
  request.add_hash_seed(7);
  EXPECT_TRUE(absl::IsInvalidArgument(bootstrap().status()));
  request.add_hash_seed(8);
  EXPECT_EQ(bootstrap().value_or(""), id);

  request.set_new_cluster_id("0a1b2c3d-0000-4000-8000-000000000002");
  request.set_hash_seed(0, 9);
  EXPECT_EQ(bootstrap().value_or(""), id);
  EXPECT_THAT(cluster.Catalog().hash_seed(), ::testing::ElementsAre(7, 8));
}

}  // namespace
}  // namespace kdb::meta
