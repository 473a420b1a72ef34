#include "pkg/meta/succession.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/meta/test_cluster_test.h"
#include "pkg/rpc/channel.h"
#include "pkg/rpc/generation.h"
#include "pkg/testing/disk/memory_file_system.h"

namespace kdb::meta {
namespace {

catalog::Catalog CatalogOfMeta(uint64_t generation, const std::vector<std::string>& servers) {
  catalog::Catalog catalog;
  catalog.set_cluster_id("c1");
  catalog.set_version(generation * rpc::kVersionsPerGeneration + 10);
  for (const std::string& uuid : servers) {
    catalog::Member& member = *catalog.mutable_meta()->add_members();
    member.set_uuid(uuid);
    member.set_address("127.0.0.1:1");
  }
  return catalog;
}

TEST(IsSuccessorTest, ItNeedsALaterGenerationWithOtherServers) {
  const catalog::Catalog own = CatalogOfMeta(1, {"a", "b"});
  EXPECT_TRUE(IsSuccessor(CatalogOfMeta(2, {"x"}), own, "a"));
  EXPECT_TRUE(IsSuccessor(CatalogOfMeta(3, {"x"}), own, "a"));
  EXPECT_FALSE(IsSuccessor(CatalogOfMeta(0, {"x"}), own, "a"));
  EXPECT_FALSE(IsSuccessor(CatalogOfMeta(2, {}), own, "a"));

  catalog::Catalog replaced_one_by_one = CatalogOfMeta(1, {"x"});
  replaced_one_by_one.set_version(own.version() + 1000);
  EXPECT_FALSE(IsSuccessor(replaced_one_by_one, own, "a"));
  catalog::Catalog foreign = CatalogOfMeta(2, {"x"});
  foreign.set_cluster_id("c2");
  EXPECT_FALSE(IsSuccessor(foreign, own, "a"));
}

TEST(IsSuccessorTest, AVeryLongLogIsNoRecovery) {
  const catalog::Catalog own = CatalogOfMeta(0, {"a", "b"});
  EXPECT_FALSE(IsSuccessor(CatalogOfMeta(1, {"a", "x"}), own, "a"));
  EXPECT_FALSE(IsSuccessor(CatalogOfMeta(1, {"b", "x"}), own, "a"));
  EXPECT_FALSE(IsSuccessor(CatalogOfMeta(1, {"x"}), own, "a learner that has no log yet"));
}

TEST(IsSuccessorTest, AGroupThatAwaitsItsCatalogIsNotEndedByTheLostOne) {
  catalog::Catalog own = CatalogOfMeta(0, {"x"});
  own.set_version(0);
  EXPECT_FALSE(IsSuccessor(CatalogOfMeta(1, {"a"}), own, "x"));
}

TEST(SuccessionTest, AnEndedServerPassesTheNewsOnAlsoAfterARestart) {
  MemoryFileSystem fs;
  ASSERT_TRUE(CreateDirs(fs, "/data").ok());
  const auto state = std::make_shared<metalog::State>();
  *state->mutable_catalog() = CatalogOfMeta(0, {"a", "b"});
  StateHub hub, restarted_hub;
  hub.Publish(state);
  Succession first(fs, "/data", "a", hub, obs::NullLogger());
  EXPECT_FALSE(first.Take(CatalogOfMeta(1, {"a"})));
  EXPECT_TRUE(hub.stopped().ok());
  EXPECT_TRUE(first.Take(CatalogOfMeta(1, {"x"})));
  EXPECT_TRUE(absl::IsUnavailable(hub.stopped()));
  EXPECT_EQ(first.knowledge().meta_seeds.size(), 1u);

  Succession restarted(fs, "/data", "a", restarted_hub, obs::NullLogger());
  restarted.Resume();
  EXPECT_EQ(restarted_hub.stopped(), hub.stopped());
  EXPECT_EQ(rpc::GenerationOf(*restarted.knowledge().catalog), 1u);
}

TEST(SuccessionTest, TheFenceHoldsWithoutTheSuccessorsCatalog) {
  MemoryFileSystem fs;
  StateHub hub;
  Succession(fs, "/data", "a", hub, obs::NullLogger()).Resume();
  EXPECT_THAT(hub.stopped().ToString(), ::testing::HasSubstr("is abandoned"));
}

TEST(SuccessionTest, OneKvServerEndsAWholeMetaGroupForGood) {
  TestCluster cluster(3);
  cluster.Bootstrap();
  FakeKv kv;
  catalog::Catalog recovered = CatalogOfMeta(1, {"x"});
  recovered.set_cluster_id(cluster.Catalog().cluster_id());
  ASSERT_EQ(cluster.client().Register(1, {kv.address()}, kPatience), absl::OkStatus());
  kv.SetCatalog(recovered);
  cluster.process(0).Upgrade(kApplyLevel);  // a server asks around when it starts
  for (size_t i = 0; i < cluster.size(); ++i) {
    Eventually("the fence", [&] { return cluster.process(i).Gauge("kdb_abandoned") == 1; });
  }
  kv.SetCatalog({});
  for (size_t i = 0; i < cluster.size(); ++i) cluster.process(i).Stop();
  cluster.process(1).Start();
  EXPECT_EQ(cluster.process(1).Gauge("kdb_abandoned"), 1);
  const auto stub = metapb::Meta::NewStub(rpc::NewChannel(cluster.addresses()[1], "test"));
  grpc::ClientContext query, watch;
  metapb::QueryReply reply;
  for (const grpc::Status& status :
       {stub->Query(&query, {}, &reply), stub->Watch(&watch, {})->Finish()}) {
    EXPECT_EQ(status.error_code(), grpc::StatusCode::UNAVAILABLE);
    EXPECT_THAT(status.error_message(),
                ::testing::HasSubstr("the meta servers are now 127.0.0.1:1"));
  }
}

}  // namespace
}  // namespace kdb::meta
