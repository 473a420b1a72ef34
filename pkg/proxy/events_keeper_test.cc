#include "pkg/proxy/events_keeper.h"

#include <gmock/gmock.h>

#include "pkg/routing/router_fixture_test.h"

namespace kdb::proxy {
namespace {

using routing::Commands;
using routing::ScriptedLink;
using routing::TableOf;
using routing::TextResult;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

constexpr char kNever[] = "$-1\r\n";
constexpr char kKea[] = "$3\r\nAKE\r\n";
constexpr char kNone[] = "$0\r\n\r\n";

class EventsKeeperTest : public routing::RouterFixture {
 protected:
  void SetUp() override {
    RouterFixture::SetUp();
    Ready();
    keeper_.emplace(*router_);
    keeper_->SetCatalog(*TableOf(1, {{1, 0, 1023}}));
    Look();
  }
  // Slots of its own for each.
  void SetGroups(uint64_t count) {
    std::vector<routing::GroupSlots> groups;
    for (uint32_t gid = 1; gid <= count; ++gid) {
      groups.push_back({gid, gid - 1, gid == count ? 1023 : gid - 1, gid == 1 ? 1u : 2u});
    }
    const auto table = TableOf(++version_, groups);
    router_->SetCatalog(table);
    keeper_->SetCatalog(*table);
  }
  void Look() {
    RunFor(EventsKeeper::kPause);
    keeper_->Turn(clock_.Monotonic());
    Settle();
  }
  ScriptedLink& To(uint64_t gid) {
    ScriptedLink& link = *links_.Of(gid);
    if (link.opens.size() > link.closed.size() + opened_.count(gid)) {
      opened_.insert(gid);
      link.Opened(7 + gid);
      Settle();
    }
    return link;
  }
  // To the question under way.
  void Answer(uint64_t gid, std::string_view reply) {
    ScriptedLink& link = To(gid);
    ASSERT_THAT(Commands(link.reads.back().second), ElementsAre("kdb.events"));
    link.ReadExecuted(link.reads.size() - 1, {TextResult(reply)});
    Settle();
  }
  // The letters that it was told since the last call.
  std::vector<std::string> TakeTold(uint64_t gid) {
    ScriptedLink& link = To(gid);
    std::vector<std::string> told;
    for (size_t i = 0; i < link.writes.size(); ++i) {
      for (const std::string& command : Commands(link.writes[i])) told.push_back(command);
      link.Executed(i);
    }
    link.writes.clear();
    Settle();
    return told;
  }
  size_t Questions() const { return links_.Of(1)->reads.size(); }

  std::optional<EventsKeeper> keeper_;
  uint64_t version_ = 1;
  std::set<uint64_t> opened_{1};
};

TEST_F(EventsKeeperTest, AGroupThatARescueFillsLosesTheSettingOfItsCopy) {
  const auto table =
      routing::WithAbandoned(2, 3, TableOf(2, {{1, 0, 0}, {2, 1, 1, 2}, {3, 2, 1023, 9}}));
  router_->SetCatalog(table);
  keeper_->SetCatalog(*table);
  Look();
  Answer(1, kKea);
  Answer(3, kNone);
  EXPECT_THAT(TakeTold(3), ElementsAre("kdb.setevents AKE"));
  Look();
  Answer(1, kKea);
  Answer(3, kKea);
  Look();
  EXPECT_EQ(Questions(), 2u) << "the abandoned group is no reason to look again";
}

TEST_F(EventsKeeperTest, TheOnlyGroupPassesItsSettingOnAfterItsRescue) {
  keeper_->SetCatalog(*routing::WithAbandoned(9, 1, TableOf(1, {{1, 0, 1022}, {9, 1023, 1023}})));
  Look();
  SetGroups(2);
  Look();
  Answer(1, kKea);
  Answer(2, kNever);
  EXPECT_THAT(TakeTold(2), ElementsAre("kdb.setevents AKE"));
}

TEST_F(EventsKeeperTest, AGroupThatJoinsGetsTheSetting) {
  EXPECT_EQ(Questions(), 0u) << "one group alone has nobody to ask";
  SetGroups(2);
  Look();
  Answer(1, kKea);
  Answer(2, kNever);
  EXPECT_THAT(TakeTold(2), ElementsAre("kdb.setevents AKE"));
  EXPECT_THAT(TakeTold(1), IsEmpty());
  // Somebody changed it meanwhile, and the old one came last.
  Look();
  Answer(1, kNone);
  Answer(2, kKea);
  EXPECT_THAT(TakeTold(2), ElementsAre("kdb.setevents "));
  Look();
  Answer(1, kNone);
  Answer(2, kNone);
  const size_t questions = Questions();
  Look();
  EXPECT_EQ(Questions(), questions) << "they agree";
}

TEST_F(EventsKeeperTest, WhatWasNeverSetStaysSo) {
  SetGroups(2);
  Look();
  Answer(1, kNever);
  Answer(2, kNever);
  EXPECT_THAT(TakeTold(1), IsEmpty());
  EXPECT_THAT(TakeTold(2), IsEmpty());
  // Both were told by a client, and a third joins.
  SetGroups(3);
  Look();
  Answer(1, kKea);
  Answer(2, kKea);
  Answer(3, kNever);
  EXPECT_THAT(TakeTold(3), ElementsAre("kdb.setevents AKE"));
}

TEST_F(EventsKeeperTest, AsksAgainWhenAGroupDoesNotAnswer) {
  SetGroups(2);
  Look();
  Answer(1, kKea);
  Answer(2, "-ERR not now\r\n");
  Look();
  Answer(1, kKea);
  Answer(2, kNever);
  EXPECT_THAT(TakeTold(2), ElementsAre("kdb.setevents AKE"));
  keeper_->Stop();
  Look();
  EXPECT_TRUE(router_->idle());
}

}  // namespace
}  // namespace kdb::proxy
