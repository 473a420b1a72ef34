// Blocked clients in a demoted cluster.
#include "pkg/blocking/waiters_fixture_test.h"
#include "pkg/redis/demoted.h"

namespace kdb::blocking {
namespace {

TEST_F(WaitersTest, ADemotionEndsSleepersAndNewcomersUntilItsUndo) {
  Sleep(1, "blpop q 0");
  waiters_.SetDemoted(true);
  Block(2, "blpop q 0");
  EXPECT_EQ(replies_[1], redis::kDemotedReply);
  EXPECT_EQ(replies_[2], redis::kDemotedReply);
  EXPECT_TRUE(sent_.empty());
  waiters_.SetDemoted(false);
  Block(3, "blpop q 0");
  Answer(kJob);
  EXPECT_EQ(replies_[3], kJob);
}

TEST_F(WaitersTest, ATryUnderWayKeepsItsElementInADemotion) {
  Block(1, "blpop q 0");
  Block(2, "blpop r 0");
  Block(3, "blpop s 0");
  waiters_.SetDemoted(true);
  Answer(kJob);
  Answer(kNull);
  Answer("-TIMEOUT no leader\r\n");
  EXPECT_EQ(replies_[1], kJob);
  EXPECT_EQ(replies_[2], redis::kDemotedReply);
  EXPECT_EQ(replies_[3], redis::kDemotedReply);
}

TEST_F(WaitersTest, TheLeadersExpectPutBacksUntilTheLastOneOfADemotionHasEnded) {
  EXPECT_EQ(notices_, 0);
  Block(1, "blpop q 0");
  EXPECT_EQ(notices_, 1);
  waiters_.Cancel(1);
  waiters_.SetDemoted(true);
  for (const char* reply : {kJob, ":1\r\n"}) {  // to the pop, and to its put-back
    Pass(std::chrono::seconds(3));
    EXPECT_EQ(notices_, 1);
    Answer(reply);
  }
  Pass(std::chrono::seconds(1));
  EXPECT_EQ(notices_, 0);
  waiters_.SetDemoted(false);
  Block(2, "blpop q 0");
  EXPECT_EQ(notices_, 1);
}

TEST_F(WaitersTest, ASleeperDoesNotDelayADemotion) {
  Sleep(1, "blpop q 0");
  waiters_.SetDemoted(true);
  EXPECT_EQ(notices_, 0);
}

TEST_F(WaitersTest, TheErrorOfADemotedGroupIsPassedOn) {
  Sleep(1, "blpop q 0");
  shows_probes_ = true;
  Pushed({"rpush q job"});
  Block(2, "blpop q 0");
  AnswerAll(std::string(redis::kDemotedReply));
  EXPECT_TRUE(sent_.empty());
  EXPECT_EQ(replies_[1], redis::kDemotedReply);
  EXPECT_EQ(replies_[2], redis::kDemotedReply);
}

}  // namespace
}  // namespace kdb::blocking
