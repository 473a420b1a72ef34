#include "pkg/rpc/gossip.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <optional>

#include "pkg/rpc/generation.h"
#include "pkg/testing/fake_clock.h"
#include "pkg/testing/sim_loop.h"

namespace kdb::rpc {
namespace {

using namespace std::chrono_literals;

// Processes are named by their addresses, which are also their uuids.
class GossipTest : public ::testing::Test, private GossipCalls {
 protected:
  struct Process {
    Knowledge own;
    std::optional<Gossip> gossip;
    int asked = 0;
  };

  static catalog::Member MemberAt(const std::string& name) {
    catalog::Member member;
    member.set_uuid(name);
    member.set_address(name);
    return member;
  }
  static catalog::Catalog CatalogOf(uint64_t generation, int abandoned = 0) {
    catalog::Catalog catalog;
    catalog.set_cluster_id("c1");
    catalog.set_version(generation * kVersionsPerGeneration + 10 + abandoned);
    for (int gid = 1; gid <= abandoned; ++gid) catalog.add_abandoned(gid);
    return catalog;
  }

  // It calls only its seeds, and what its catalog lists.
  Knowledge& Add(const std::string& name, const catalog::Catalog& catalog,
                 const std::vector<std::string>& seeds = {}) {
    Process& process = processes_[name];
    Knowledge& own = process.own;
    own = {
        .catalog = std::make_shared<catalog::Catalog>(catalog), .meta_seeds = seeds, .uuid = name};
    const GossipHost host{
        .knowledge = [&own] { return own; },
        .on_catalog =
            [&own](const auto& news) { own.catalog = std::make_shared<catalog::Catalog>(news); },
        .on_fenced_peer = [&own] { own.fenced = true; }};
    process.gossip.emplace(host, static_cast<GossipCalls&>(*this), *executor_, clock_, Random(1),
                           obs::NullLogger());
    process.gossip->Start([this] { ++surveys_; });
    return own;
  }
  Knowledge& AddMember(const std::string& name, uint64_t gid, const std::string& peer) {
    Knowledge& own = Add(name, CatalogOf(0));
    own.gid = gid;
    own.peers = {MemberAt(name), MemberAt(peer)};
    return own;
  }

  testing::SimLoop loop_{1};
  const testing::FakeClock clock_{loop_, 0};
  const std::unique_ptr<testing::SimExecutor> executor_ = loop_.NewExecutor("gossip");
  std::map<std::string, Process> processes_;
  int surveys_ = 0;
  int catalogs_sent_ = 0;

 private:
  void Ask(const std::string& address, const gossippb::View& own, Done done) override {
    executor_->PostAfter(1ms, [this, address, own, done] {
      Process& server = processes_[address];
      ++server.asked;
      if (!server.gossip.has_value()) return done(absl::UnavailableError("refused"));
      const gossippb::View answer = server.gossip->Answer(own);
      catalogs_sent_ += answer.has_catalog() + own.has_catalog();
      done(answer);
    });
  }
  void Tell(const std::string& address, const gossippb::View& own) override {
    catalogs_sent_ += own.has_catalog();
    processes_.at(address).gossip->Hear(own);
  }
};

TEST_F(GossipTest, OneCallInEitherDirectionBringsTheNews) {
  Add("recovered", CatalogOf(2), {"called"});
  const Knowledge& called = Add("called", CatalogOf(1, 3));
  const Knowledge& caller = Add("caller", CatalogOf(0), {"recovered"});
  loop_.RunFor(10ms);
  EXPECT_EQ(GenerationOf(*called.catalog), 2u);
  EXPECT_EQ(GenerationOf(*caller.catalog), 2u);
  EXPECT_EQ(surveys_, 3);
}

TEST_F(GossipTest, ARescueWithoutARecoveryIsNewsToo) {
  Add("rescued", CatalogOf(0, 1));
  const Knowledge& old = Add("old", CatalogOf(0), {"rescued"});
  loop_.RunFor(10ms);
  EXPECT_EQ(old.catalog->abandoned_size(), 1);
}

TEST_F(GossipTest, NewsTravelOnInTheNextRound) {
  const Knowledge& last = Add("last", CatalogOf(0));
  Add("middle", CatalogOf(0), {"last"});
  loop_.RunFor(1500ms);
  Add("recovered", CatalogOf(1), {"middle"});
  loop_.RunFor(Gossip::kRoundEvery);
  EXPECT_EQ(GenerationOf(*last.catalog), 1u);
}

TEST_F(GossipTest, AClientLearnsButTellsNobody) {
  Add("recovered", CatalogOf(1));
  const Knowledge& old = Add("old", CatalogOf(0));
  Knowledge& proxy = Add("proxy", CatalogOf(0), {"old", "recovered"});
  proxy.uuid.clear();
  loop_.RunFor(30s);
  EXPECT_EQ(GenerationOf(*proxy.catalog), 1u);
  EXPECT_EQ(GenerationOf(*old.catalog), 0u);
}

TEST_F(GossipTest, AnotherClusterIsNeitherBelievedNorToldACatalog) {
  catalog::Catalog foreign = CatalogOf(1);
  foreign.set_cluster_id("c2");
  Knowledge& stranger = AddMember("stranger", 1, "own");
  stranger.catalog = std::make_shared<catalog::Catalog>(foreign);
  stranger.fenced = true;
  const Knowledge& own = AddMember("own", 1, "stranger");
  gossippb::View mixed;
  mixed.set_cluster_id("c1");
  *mixed.mutable_catalog() = foreign;
  processes_["own"].gossip->Hear(mixed);
  loop_.RunFor(3s);
  EXPECT_EQ(own.catalog->version(), CatalogOf(0).version());
  EXPECT_FALSE(own.fenced);
  EXPECT_EQ(catalogs_sent_, 0);
}

TEST_F(GossipTest, AFenceSpreadsToPeersInEitherDirection) {
  Knowledge& survivor = AddMember("survivor", 1, "called");
  survivor.fenced = true;
  Knowledge& called = AddMember("called", 1, "survivor");
  called.peers[1].set_address("where it was before");
  const Knowledge& caller = AddMember("caller", 1, "survivor");
  loop_.RunFor(10ms);
  EXPECT_TRUE(called.fenced);
  EXPECT_TRUE(caller.fenced);
}

TEST_F(GossipTest, AFenceAtAPeersAddressIsNotEnough) {
  AddMember("fenced", 1, "other group").fenced = true;
  const Knowledge& other_group = AddMember("other group", 2, "fenced");
  Knowledge& other_peer = AddMember("other peer", 1, "fenced");
  other_peer.peers[1].set_uuid("the directory that was there before");
  loop_.RunFor(30s);
  EXPECT_FALSE(other_group.fenced);
  EXPECT_FALSE(other_peer.fenced);
}

TEST_F(GossipTest, AHealthyClusterSendsFewCallsAndNoCatalog) {
  catalog::Catalog later = CatalogOf(1);
  later.set_version(later.version() + 1000);
  Add("up", later);
  Add("own", CatalogOf(1), {"up", "down"});
  loop_.RunFor(29500ms);
  EXPECT_EQ(processes_["up"].asked, 3);
  EXPECT_EQ(processes_["down"].asked, 30);
  EXPECT_EQ(catalogs_sent_, 0);
}

TEST_F(GossipTest, ServersOfOtherGroupsTakeTurns) {
  constexpr int kServers = 40;
  catalog::Catalog catalog = CatalogOf(0);
  for (int i = 0; i < kServers; ++i)
    *catalog.add_groups()->add_members() = MemberAt(std::to_string(i));
  Add("own", catalog);
  loop_.RunFor(10ms);
  EXPECT_EQ(processes_.size(), 1 + Gossip::kFirstDraw);
  loop_.RunFor(Gossip::kRoundEvery * (kServers - static_cast<int>(Gossip::kFirstDraw)));
  for (int i = 0; i < kServers; ++i) EXPECT_EQ(processes_[std::to_string(i)].asked, 1) << i;
}

}  // namespace
}  // namespace kdb::rpc
