#include "pkg/proxy/shard_watch.h"

#include <gmock/gmock.h>

#include <sstream>

#include "pkg/routing/router_fixture_test.h"

namespace kdb::proxy {
namespace {

using routing::ScriptedLink;
using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::HasSubstr;

class ShardWatchTest : public routing::RouterFixture {
 protected:
  void SetUp() override {
    RouterFixture::SetUp();
    probe_ = std::make_unique<ShardProbe>(*router_, watch_, /*asks=*/true);
  }
  void SetCatalog(const std::shared_ptr<const shard::SlotTable>& table) {
    router_->SetCatalog(table);
    watch_.SetCatalog(*table, Now());
  }
  void SetTwoGroups() {
    catalog::Catalog catalog = routing::TableOf(1, {{1, 0, 511}, {2, 512, 1023}})->catalog();
    catalog.mutable_groups(1)->set_leader(3);
    SetCatalog(*shard::SlotTable::Build(catalog));
  }
  // Group 1 answers what it is asked while it lives; others never do.
  void TurnFor(Clock::Duration span) {
    for (Clock::Duration until = Now() + span; Now() < until;) {
      probe_->Turn(Now());
      RunFor(milliseconds(250));
      if (lives_) Answer();
    }
    probe_->Turn(Now());
  }
  void Answer() {
    ScriptedLink* link = links_.Of(1);
    if (link == nullptr) return;
    for (size_t i = 0; i < link->reads.size(); ++i) link->ReadExecuted(i, {});
    questions_ += link->reads.size();
    link->reads.clear();
  }
  Clock::Duration Now() const { return clock_.Monotonic(); }
  bool ready() const { return watch_.Check(Now()).ok(); }

  std::ostringstream log_;
  ShardWatch watch_{obs::StreamLogger(log_)};
  std::unique_ptr<ShardProbe> probe_;
  bool lives_ = true;
  size_t questions_ = 0;
};

TEST_F(ShardWatchTest, AnIdleProxyAsksAndStaysReady) {
  Ready();
  watch_.SetCatalog(*routing::TableOf(1, {{1, 0, 1023}}), Now());
  for (int i = 0; i < 20; ++i) {
    TurnFor(seconds(1));
    EXPECT_TRUE(ready()) << i;
  }
  EXPECT_GE(questions_, 10u);
  EXPECT_LE(questions_, 20u);
}

TEST_F(ShardWatchTest, ABusyProxyNeedNotAsk) {
  ScriptedLink& link = Ready();
  watch_.SetCatalog(*routing::TableOf(1, {{1, 0, 1023}}), Now());
  for (int i = 0; i < 40; ++i) {
    Send("set a 1");
    Settle();
    link.Executed(link.writes.size() - 1);
    TurnFor(milliseconds(250));
  }
  EXPECT_TRUE(ready());
  EXPECT_EQ(questions_, 0u);
}

TEST_F(ShardWatchTest, IsNotReadyWhileNoGroupAnswers) {
  Ready();
  watch_.SetCatalog(*routing::TableOf(1, {{1, 0, 1023}}), Now());
  lives_ = false;
  TurnFor(ShardWatch::kPatience - seconds(1));
  EXPECT_TRUE(ready()) << "a fail-over takes a while";
  TurnFor(seconds(60));
  EXPECT_FALSE(ready());
  EXPECT_THAT(std::string(watch_.Check(Now()).message()),
              HasSubstr("no shard group has answered for 6"));
  lives_ = true;
  TurnFor(seconds(1));
  EXPECT_TRUE(ready());
}

TEST_F(ShardWatchTest, OneLiveGroupOfManyIsEnough) {
  SetCatalog(routing::TableOf(1, {{1, 0, 511}, {2, 512, 1023}}));
  for (int i = 0; i < 60; ++i) {
    TurnFor(seconds(1));
    EXPECT_TRUE(ready()) << i;
  }
}

TEST_F(ShardWatchTest, IsCutOffWhileASilentGroupAnswersAnotherProxy) {
  SetTwoGroups();
  TurnFor(seconds(6));
  watch_.NoteOtherReachedAll(Now());
  TurnFor(seconds(1));
  EXPECT_TRUE(watch_.cut_off());
  EXPECT_THAT(std::string(watch_.Check(Now()).message()), HasSubstr("leader: 2c"));
  watch_.NoteAnswers(std::vector<uint64_t>{2}, Now());
  EXPECT_FALSE(watch_.cut_off());
  EXPECT_TRUE(ready());
}

TEST_F(ShardWatchTest, IsNotCutOffIfTheOtherProxyLostTheGroupAMomentLater) {
  SetTwoGroups();
  watch_.NoteOtherReachedAll(Now() + seconds(3));
  TurnFor(seconds(7));
  EXPECT_FALSE(watch_.cut_off());
  EXPECT_TRUE(ready());
}

TEST_F(ShardWatchTest, IsReadyAgainWithoutNewsOfAnotherProxy) {
  SetTwoGroups();
  TurnFor(seconds(6));
  watch_.NoteOtherReachedAll(Now());
  ASSERT_FALSE(ready());
  TurnFor(seconds(13));
  EXPECT_FALSE(watch_.cut_off());
  EXPECT_TRUE(ready());
}

TEST_F(ShardWatchTest, LogsASilentLeaderOnceAlthoughCatalogsChange) {
  for (int i = 0; i < 10; ++i) {
    SetTwoGroups();
    TurnFor(seconds(2));
  }
  EXPECT_THAT(log_.str(),
              HasSubstr("group 2 has not answered this proxy for 5 s (last known leader: 2c)"));
  EXPECT_EQ(std::ranges::count(log_.str(), '\n'), 1);
}

TEST_F(ShardWatchTest, StaysReadyDuringARescueWhileTheLiveGroupAnswers) {
  SetCatalog(routing::WithAbandoned(2, 3, routing::TableOf(1, {{1, 0, 511}, {2, 512, 1023}})));
  TurnFor(seconds(20));
  EXPECT_TRUE(ready());
  lives_ = false;
  TurnFor(seconds(20));
  EXPECT_FALSE(ready());
}

TEST_F(ShardWatchTest, IsReadyWhileTheOnlyGroupIsBeingRescued) {
  SetCatalog(routing::WithAbandoned(2, 3, routing::TableOf(1, {{2, 0, 1023}})));
  TurnFor(seconds(20));
  EXPECT_TRUE(ready());
}

TEST_F(ShardWatchTest, NothingIsExpectedBeforeAnyGroupOwnsSlots) {
  lives_ = false;
  TurnFor(seconds(60));
  EXPECT_TRUE(ready());
}

TEST_F(ShardWatchTest, AStoppedProbeLeavesTheRouterIdle) {
  Ready();
  watch_.SetCatalog(*routing::TableOf(1, {{1, 0, 1023}}), Now());
  lives_ = false;
  TurnFor(seconds(2));
  ASSERT_FALSE(router_->idle());
  probe_->Stop();
  TurnFor(seconds(3));
  EXPECT_TRUE(router_->idle());
}

}  // namespace
}  // namespace kdb::proxy
