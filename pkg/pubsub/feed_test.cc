// A feed whose brokers are the test, in simulated time.
#include "pkg/pubsub/feed.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <optional>

#include "pkg/pubsub/limits.h"
#include "pkg/testing/fake_clock.h"
#include "pkg/testing/sim_loop.h"

namespace kdb::pubsub {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::UnorderedElementsAre;

// One stream to a member.
class Stream final : public BrokerLink {
 public:
  Stream(uint64_t gid, std::string address, BrokerLinkHandler& handler, std::vector<Stream*>& open)
      : gid(gid), address(std::move(address)), handler(handler), open_(open) {
    open_.push_back(this);
  }
  ~Stream() override { std::erase(open_, this); }

  void Send(const pubsubpb::FeedFrame& frame) override {
    for (const pubsubpb::Interest& interest : frame.interests()) {
      interests.push_back(interest.name() + ":" + std::to_string(interest.subscribers()));
    }
    if (frame.change() != 0) change = frame.change();
    resumed |= frame.resume();
    confirmed = std::max(confirmed, frame.confirmed());
    for (const pubsubpb::Request& request : frame.requests()) {
      requests.push_back(request.has_query() ? "query" : request.publish().payload());
      fences += request.fence() ? 1 : 0;
    }
  }

  // --- The test's side.

  void Say(const std::function<void(pubsubpb::BrokerFrame&)>& fill) {
    auto frame = std::make_shared<pubsubpb::BrokerFrame>();
    fill(*frame);
    handler.OnFrame(std::move(frame));
  }
  void Lead(uint64_t term = 0) {
    Say([term](auto& frame) { frame.set_term(term); });
  }
  void HandOver(uint64_t next_term) {
    Say([next_term](auto& frame) { frame.mutable_not_leading()->set_next_term(next_term); });
  }
  void Redirect(const std::string& leader) {
    Say([&](auto& frame) { frame.mutable_not_leading()->set_leader_address(leader); });
  }
  void KnowAll() {
    Say([&](auto& frame) { frame.add_events()->set_change(change); });
  }
  void Answer(uint64_t receivers) {
    Say([&](auto& frame) { frame.add_events()->set_receivers(receivers); });
  }

  const uint64_t gid;
  const std::string address;
  BrokerLinkHandler& handler;
  std::vector<std::string> interests;
  std::vector<std::string> requests;
  uint64_t change = 0;
  uint64_t confirmed = 0;
  int fences = 0;
  bool resumed = false;

 private:
  std::vector<Stream*>& open_;
};

// Notes what it is given, as text.
class Thread final : public Receiver {
 public:
  void Deliver(std::vector<Happening> happenings) override {
    for (const Happening& happening : happenings) {
      if (const auto* message = std::get_if<MessageRef>(&happening)) {
        notes.push_back((*message)->channel() + "=" + (*message)->payload());
        continue;
      }
      if (std::holds_alternative<Gap>(happening)) {
        notes.emplace_back("gap");
        continue;
      }
      if (std::holds_alternative<Listening>(happening)) {
        notes.emplace_back("signals lost");
        continue;
      }
      const Outcome& outcome = std::get<Outcome>(happening);
      const std::string what =
          outcome.error.empty() ? std::to_string(outcome.receivers) : outcome.error;
      notes.push_back(std::to_string(outcome.ticket.number) + ": " + what);
    }
  }
  std::vector<std::string> Take() { return std::exchange(notes, {}); }

  std::vector<std::string> notes;
};

class FeedTest : public ::testing::Test, private BrokerLinks {
 protected:
  FeedTest() { SetGroups(1); }

  // With `spare`, one more group in that state has no slots.
  void SetGroups(uint64_t count, std::optional<catalog::Group::State> spare = {}) {
    catalog::Catalog catalog;
    catalog.set_version(++version_);
    for (uint64_t gid = 1; gid <= count + (spare ? 1 : 0); ++gid) {
      catalog::Group& group = *catalog.add_groups();
      group.set_gid(gid);
      group.set_state(gid > count ? *spare : catalog::Group::JOINED);
      for (uint64_t id : {1, 2}) {
        catalog::Member& member = *group.add_members();
        member.set_id(id);
        member.set_address("g" + std::to_string(gid) + "m" + std::to_string(id));
      }
      if (gid > count) continue;
      catalog::SlotRange& range = *catalog.add_slots();
      range.set_first(static_cast<uint32_t>(gid - 1));
      range.set_last(static_cast<uint32_t>(gid == count ? 1023 : gid - 1));
      range.set_gid(gid);
      range.set_epoch(1);
    }
    if (abandoned_ != 0) {
      catalog.add_abandoned(abandoned_);
      catalog.mutable_groups(static_cast<int>(abandoned_) - 1)
          ->set_state(catalog::Group::ABANDONED);
    }
    feed_.SetCatalog(**shard::SlotTable::Build(catalog));
    Run();
  }
  void Run(Clock::Duration span = milliseconds(1)) { loop_.RunFor(span); }

  std::unique_ptr<BrokerLink> Connect(uint64_t gid, const std::string& address,
                                      BrokerLinkHandler& handler) override {
    return std::make_unique<Stream>(gid, address, handler, open_);
  }
  // To a member of the group.
  Stream& To(uint64_t gid = 1) {
    Stream* found = nullptr;
    const auto find = [&] {
      for (Stream* stream : open_) {
        if (stream->gid == gid) found = stream;
      }
      return found != nullptr;
    };
    EXPECT_TRUE(find() || loop_.RunUntil(find, seconds(1))) << "nothing is open to it";
    return *found;
  }

  void Subscribe(uint64_t number, const std::string& name, bool more = true) {
    feed_.Subscribe({0, 1, number}, std::make_shared<const std::vector<Change>>(
                                        std::vector<Change>{{pubsubpb::CHANNEL, name, more}}));
    Run();
  }
  void Publish(uint64_t number, const std::string& payload, uint64_t gid = 1) {
    pubsubpb::Request request;
    request.mutable_publish()->set_channel("c");
    request.mutable_publish()->set_payload(payload);
    feed_.Submit({0, 1, number}, gid, std::move(request));
    Run();
  }
  void Signal(uint64_t number, const std::string& payload) {
    pubsubpb::Request request;
    request.mutable_publish()->set_kind(pubsubpb::SIGNAL);
    request.mutable_publish()->set_payload(payload);
    feed_.Submit({0, 1, number}, 0, std::move(request));
    Run();
  }
  void Break(uint64_t gid = 1) {
    To(gid).handler.OnClosed(absl::UnavailableError("reset"));
    Run();
  }
  void Query(uint64_t number) {
    pubsubpb::Request request;
    request.mutable_query()->add_names("c");
    feed_.Submit({0, 1, number}, 0, std::move(request));
    Run();
  }

  testing::SimLoop loop_{1};
  std::unique_ptr<testing::SimExecutor> executor_ = loop_.NewExecutor("feed");
  testing::FakeClock clock_{loop_, 1'000'000};
  std::vector<Stream*> open_;
  Thread thread_, other_;
  uint64_t version_ = 0;
  uint64_t abandoned_ = 0;  // in the next catalogs
  Feed feed_{{}, *this, *executor_, clock_, Random(1), {&thread_, &other_}};
};

TEST_F(FeedTest, ASubscriptionCountsWhenEveryGroupKnowsIt) {
  SetGroups(2);
  To(1).Lead();
  To(2).Lead();
  Subscribe(1, "a");
  EXPECT_THAT(To(1).interests, ElementsAre("a:1"));
  EXPECT_THAT(To(2).interests, ElementsAre("a:1"));
  To(1).KnowAll();
  Run();
  EXPECT_THAT(thread_.Take(), IsEmpty());
  To(2).KnowAll();
  Run();
  EXPECT_THAT(thread_.Take(), ElementsAre("1: 0"));
  Subscribe(2, "a");
  Subscribe(3, "a", false);
  EXPECT_THAT(To(1).interests, ElementsAre("a:1", "a:2", "a:1"));
}

TEST_F(FeedTest, AGroupWithoutALeaderIsNotWaitedForForLong) {
  Subscribe(1, "a");
  Run(kSubscribePatience / 2);
  EXPECT_THAT(thread_.Take(), IsEmpty());
  Run(kSubscribePatience);
  EXPECT_THAT(thread_.Take(), ElementsAre("1: 0"));
  To().Lead();
  EXPECT_THAT(To().interests, ElementsAre("a:1")) << "it learns it later";
}

class FeedHomeTest : public FeedTest {
 protected:
  // Returns how often a receiver of signals is warned while only this group has a leader.
  ptrdiff_t WarningsWithOnly(uint64_t gid) {
    feed_.Subscribe({}, std::make_shared<const std::vector<Change>>(
                            std::vector<Change>{{pubsubpb::SIGNAL, "s"}}));
    for (Clock::Duration passed{}; passed < 3 * kGapPatience + seconds(1); passed += seconds(1)) {
      To(gid).Lead(1);
      Run(seconds(1));
    }
    return std::ranges::count(thread_.Take(), "signals lost");
  }
};

TEST_F(FeedHomeTest, WarnsAgainAndAgainWhileAPossibleHomeIsNotHeard) {
  SetGroups(2);
  EXPECT_EQ(WarningsWithOnly(1), 3);
}

TEST_F(FeedHomeTest, TheLowestGroupMayBeAHomeToo) {
  SetGroups(2);
  EXPECT_EQ(WarningsWithOnly(2), 3);
}

TEST_F(FeedHomeTest, TheOnlyGroupWithSlotsSignalsForNoOther) {
  SetGroups(1, catalog::Group::JOINED);
  EXPECT_EQ(WarningsWithOnly(2), 0);
}

TEST_F(FeedTest, MessagesGoToThreadsThatSubscribeOnly) {
  To().Lead();
  Subscribe(1, "c");
  To().KnowAll();
  Run();
  thread_.Take();
  To().Say([](auto& frame) {
    frame.add_events()->mutable_message()->set_channel("c");
    frame.add_events()->mutable_message()->set_channel("d");
  });
  Run();
  EXPECT_THAT(thread_.Take(), ElementsAre("c=", "d="));
  EXPECT_THAT(other_.Take(), IsEmpty());
}

TEST_F(FeedTest, FollowsTheLeaderAndTellsItEverything) {
  EXPECT_EQ(To().address, "g1m1");
  To().Redirect("g1m2");
  Run();
  EXPECT_EQ(To().address, "g1m2");
  To().Lead();
  Subscribe(1, "a");
  Subscribe(2, "b");
  To().KnowAll();
  To().Redirect("");
  Run();
  EXPECT_EQ(To().address, "g1m1");
  To().Lead();
  EXPECT_THAT(To().interests, UnorderedElementsAre("a:1", "b:1"));
}

TEST_F(FeedTest, LeavesALeaderThatIsSilent) {
  To().Lead();
  Run(kLeaderSilence / 2);
  To().Lead();
  Run(kLeaderSilence / 2 + milliseconds(200));
  EXPECT_EQ(To().address, "g1m1");
  Run(kLeaderSilence / 2);
  EXPECT_EQ(To().address, "g1m2");
}

TEST_F(FeedTest, PublishesAtMostOnce) {
  Publish(1, "early");
  To().Lead(1);
  Publish(2, "late");
  Query(3);
  Publish(4, "last");
  EXPECT_THAT(To().requests, ElementsAre("early", "late", "query", "last")) << "in order";
  To().Answer(7);
  Run();
  EXPECT_THAT(thread_.Take(), ElementsAre("1: 7"));
  To().Redirect("g1m2");
  Run();
  EXPECT_THAT(thread_.Take(), IsEmpty()) << "a fail-over is a delay";
  Publish(5, "next");
  To().Lead(2);
  Run();
  EXPECT_THAT(thread_.Take(), ElementsAre("2: 0", "4: 0"));
  EXPECT_THAT(To().requests, ElementsAre("query", "next"));
}

TEST_F(FeedTest, ThePublisherLearnsOfALossThatOtherProxiesCannotSee) {
  To().Lead(1);
  Publish(1, "a");
  Break();
  To().Lead(1);
  Run();
  EXPECT_THAT(thread_.Take(), ElementsAre(HasSubstr("1: UNKNOWN")));
  EXPECT_THAT(To().requests, IsEmpty());
}

TEST_F(FeedTest, AMessageInDoubtStaysSoIfNoLeaderComes) {
  To().Lead(1);
  Publish(1, "sent");
  Break();
  Publish(2, "not sent");
  Run(seconds(11));
  EXPECT_THAT(thread_.Take(), ElementsAre(HasSubstr("1: UNKNOWN"), HasSubstr("2: TIMEOUT")));
}

TEST_F(FeedTest, SignalsAndQueriesGoAroundAGroupThatIsDown) {
  SetGroups(2);
  To(1).Lead(1);
  To(2).Lead(1);
  Signal(1, "under way");
  Query(2);
  Publish(3, "message");
  EXPECT_THAT(To(1).requests, ElementsAre("under way", "query", "message"));
  Break(1);
  Run(milliseconds(100));
  Signal(4, "later");
  EXPECT_THAT(To(2).requests, ElementsAre("under way", "query", "later"));
  for (int i = 0; i < 3; ++i) To(2).Answer(1);
  To(1).Lead(2);
  Run();
  EXPECT_THAT(thread_.Take(), ElementsAre("1: 1", "2: 1", "4: 1", "3: 0"));
  EXPECT_THAT(To(1).requests, IsEmpty());
}

TEST_F(FeedTest, ASignalWaitsForWhicheverGroupGetsALeader) {
  SetGroups(2);
  Signal(1, "s");
  To(2).Lead(1);
  Run(milliseconds(100));
  EXPECT_THAT(To(2).requests, ElementsAre("s"));
}

TEST_F(FeedTest, ASignalThatNobodyTakesTriesEachGroupOnce) {
  SetGroups(2);
  for (const uint64_t gid : {1, 2}) To(gid).Lead(1);
  Signal(1, "s");
  for (const uint64_t gid : {1, 2}) {
    EXPECT_THAT(thread_.Take(), IsEmpty());
    To(gid).Answer(0);
    Run();
    EXPECT_THAT(To(gid).requests, ElementsAre("s"));
  }
  EXPECT_THAT(thread_.Take(), ElementsAre("1: 0"));
}

TEST_F(FeedTest, ASignalNeedsNoFenceAndAvoidsALeavingGroup) {
  SetGroups(1, catalog::Group::LEAVING);
  for (const uint64_t gid : {1, 2}) To(gid).Lead();
  Signal(1, "s");
  To(1).Answer(0);
  Publish(2, "m");
  EXPECT_THAT(To(1).requests, ElementsAre("s", "m"));
  EXPECT_EQ(To(1).fences, 1);
  EXPECT_THAT(To(2).requests, IsEmpty());
}

TEST_F(FeedTest, NothingWaitsForEver) {
  Publish(1, "a");
  Run(seconds(11));
  EXPECT_THAT(thread_.Take(), ElementsAre(HasSubstr("1: TIMEOUT no leader for shard group 1")));
  To().Lead();
  EXPECT_THAT(To().requests, IsEmpty());
  Publish(2, "b");
  for (int i = 0; i < 11; ++i) {
    Run(seconds(1));
    To().Lead();
  }
  EXPECT_THAT(thread_.Take(), ElementsAre(HasSubstr("2: UNKNOWN no answer")));
  To().Answer(1);
  Publish(3, "c");
  To().Answer(5);
  Run();
  EXPECT_THAT(thread_.Take(), ElementsAre("3: 5")) << "the late answer is not the next one's";
}

TEST_F(FeedTest, WaitsUntilAGroupIsKnown) {
  SetGroups(0);
  Publish(1, "a");
  Publish(2, "b");
  EXPECT_THAT(thread_.Take(), IsEmpty());
  SetGroups(1);
  To().Lead();
  EXPECT_THAT(To().requests, ElementsAre("a", "b"));
  SetGroups(0);
  Run(kLinger + milliseconds(100));
  thread_.Take();
  Publish(3, "c");
  Run(seconds(11));
  EXPECT_THAT(thread_.Take(), ElementsAre(HasSubstr("3: TIMEOUT no shard group owns any slot")));
}

TEST_F(FeedTest, AGroupThatLeavesAnswersItsRequests) {
  SetGroups(2);
  Publish(1, "a", 2);
  SetGroups(1);
  EXPECT_THAT(thread_.Take(), ElementsAre(HasSubstr("1: TIMEOUT shard group 2 has left")));
}

TEST_F(FeedTest, AnAbandonedGroupIsOneGapAndIsHeardNoMore) {
  SetGroups(2);
  To(1).Lead();
  To(2).Lead();
  Subscribe(1, "a");
  To(1).KnowAll();
  To(2).KnowAll();
  Publish(2, "in flight", 2);
  thread_.Take();
  abandoned_ = 2;
  SetGroups(2);
  EXPECT_THAT(thread_.Take(), ElementsAre(HasSubstr("2: UNKNOWN"), "gap"));
  SetGroups(2);
  Subscribe(3, "b");
  To(1).KnowAll();
  Publish(4, "elsewhere", 2);
  EXPECT_THAT(thread_.Take(), ElementsAre("3: 0"));
  EXPECT_THAT(To(1).requests, ElementsAre("elsewhere"));
  EXPECT_EQ(open_.size(), 1u);
}

TEST_F(FeedTest, AMessageThatWaitsForAnAbandonedGroupFailsAtOnce) {
  SetGroups(2);
  Publish(1, "a", 2);
  abandoned_ = 2;
  SetGroups(2);
  EXPECT_THAT(thread_.Take(), ElementsAre(HasSubstr("1: CLUSTERDOWN shard group 2")));
}

TEST_F(FeedTest, SubscribesAtAJoinedGroupBeforeItHasSlots) {
  SetGroups(1, catalog::Group::BORN);
  EXPECT_EQ(open_.size(), 1u);
  SetGroups(1, catalog::Group::JOINED);
  To(1).Lead();
  To(2).Lead();
  Subscribe(1, "a");
  EXPECT_THAT(To(2).interests, ElementsAre("a:1"));
  To(1).KnowAll();
  Run();
  EXPECT_THAT(thread_.Take(), IsEmpty());
  To(2).KnowAll();
  Run();
  EXPECT_THAT(thread_.Take(), ElementsAre("1: 0"));
}

TEST_F(FeedTest, ASpareGroupThatIsDownDelaysNoSubscription) {
  SetGroups(1, catalog::Group::JOINED);
  To(1).Lead();
  Run(kSubscribePatience);
  Subscribe(1, "a");
  To(1).KnowAll();
  Run();
  EXPECT_THAT(thread_.Take(), ElementsAre("1: 0"));
}

TEST_F(FeedTest, AGroupThatLostItsSlotsStaysTheBroker) {
  SetGroups(2);
  To(2).Lead();
  Publish(1, "a", 2);
  SetGroups(1, catalog::Group::JOINED);
  Publish(2, "b", 2);
  EXPECT_THAT(To(2).requests, ElementsAre("a", "b"));
  EXPECT_THAT(thread_.Take(), IsEmpty());
}

TEST_F(FeedTest, MessagesChangeTheirBrokerOnlyAfterALeavingOneHasAnswered) {
  SetGroups(2);
  To(1).Lead();
  To(2).Lead();
  Publish(1, "a", 2);
  SetGroups(1, catalog::Group::LEAVING);
  Publish(2, "b", 2);
  Publish(3, "other", 1);
  Run(milliseconds(500));
  To(2).Answer(1);
  Run(kHandOverPause - milliseconds(2));
  Publish(4, "c", 2);
  EXPECT_THAT(To(1).requests, ElementsAre("other"));
  Run(kHandOverPause);
  EXPECT_THAT(To(1).requests, ElementsAre("other", "b", "c"));
  SetGroups(2);  // it stays after all
  Publish(5, "d", 2);
  EXPECT_THAT(To(1).requests, ElementsAre("other", "b", "c", "d"));
  EXPECT_THAT(To(2).requests, ElementsAre("a"));
}

TEST_F(FeedTest, AnswersAndMessagesOfAGroupThatJustLeftStillArrive) {
  SetGroups(2);
  To(1).Lead();
  To(2).Lead();
  Publish(1, "a", 2);
  SetGroups(1);
  Subscribe(2, "c");
  To(1).KnowAll();
  To(2).Say([](auto& frame) { frame.add_events()->mutable_message()->set_channel("c"); });
  To(2).Answer(1);
  Run();
  EXPECT_THAT(thread_.Take(), ElementsAre("2: 0", "c=", "1: 1"));
  Run(kLinger + milliseconds(100));
  EXPECT_EQ(open_.size(), 1u);
}

class FeedGapTest : public FeedTest {
 protected:
  FeedGapTest() {
    To().Lead(1);
    Subscribe(1, "c");
    To().KnowAll();
    Run();
    thread_.Take();
  }
  std::vector<std::string> Heard() {
    Run();
    return thread_.Take();
  }
};

TEST_F(FeedGapTest, AHandOverLosesNoMessageAndNoRequest) {
  Publish(2, "unanswered");
  To().HandOver(2);
  To().Lead(2);
  EXPECT_TRUE(To().resumed);
  EXPECT_THAT(To().requests, ElementsAre("unanswered"));
  EXPECT_THAT(Heard(), IsEmpty());
}

TEST_F(FeedGapTest, AnyOtherChangeIsAGapOnceTheNextLeaderIsFound) {
  To().handler.OnClosed(absl::UnavailableError("killed"));
  EXPECT_THAT(Heard(), IsEmpty());
  To().Lead(2);
  EXPECT_THAT(Heard(), ElementsAre("gap"));
  To().HandOver(3);
  To().Lead(4);
  EXPECT_THAT(Heard(), ElementsAre("gap")) << "it has missed a term";
  To().Say([](auto& frame) { frame.add_events()->set_gap(true); });
  EXPECT_THAT(Heard(), ElementsAre("gap"));
}

TEST_F(FeedGapTest, ALongTimeWithoutALeaderIsAGap) {
  Run(kLeaderSilence + 3 * kGapPatience);
  EXPECT_THAT(Heard(), ElementsAre("gap"));
}

TEST_F(FeedGapTest, ANewGroupIsAGapOnlyIfItHadSlotsBeforeItWasHeard) {
  SetGroups(1, catalog::Group::JOINED);
  To(2).Lead(1);
  SetGroups(3);
  EXPECT_THAT(Heard(), IsEmpty());
  To(3).Lead(1);
  EXPECT_THAT(Heard(), ElementsAre("gap"));
}

TEST_F(FeedGapTest, ConfirmsAtOnceAndAFenceWaitsOnlyForAHandOver) {
  To().Say([](auto& frame) { frame.add_events()->set_confirm(5); });
  EXPECT_EQ(To().confirmed, 5);
  feed_.Submit({0, 1, 2}, 1, BareFence());
  EXPECT_THAT(Heard(), IsEmpty());
  To().HandOver(2);
  feed_.Submit({0, 1, 3}, 1, BareFence());
  EXPECT_THAT(Heard(), IsEmpty());
  To().Lead(2);
  To().Answer(0);
  EXPECT_THAT(Heard(), ElementsAre("2: 0"));
  To().HandOver(3);
  Run(kHandOverPatience + milliseconds(200));
  feed_.Submit({0, 1, 4}, 1, BareFence());
  EXPECT_THAT(Heard(), ElementsAre("3: 0", "4: 0"));
}

}  // namespace
}  // namespace kdb::pubsub
