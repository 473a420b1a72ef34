// Pops that follow a push into its log entry.
#include "pkg/blocking/waiters_fixture_test.h"

namespace kdb::blocking {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::Pair;

class PushesTest : public WaitersTest {
 protected:
  PushesTest() { shows_probes_ = true; }
};

TEST_F(PushesTest, TheOldestClientsFollowOneForEachElement) {
  for (uint64_t client = 1; client <= 4; ++client)
    Sleep(client, "blpop q " + std::to_string(client));
  Pushed({"sadd q a", "lpush other a", "zadd q 1 a", "rename other q"});
  EXPECT_THAT(Sent(), IsEmpty());
  Pushed({"lpush q a b"});
  Pushed({"lmove other q left left"});
  EXPECT_THAT(Sent(), ElementsAre("blpop q 1", "blpop q 2", "blpop q 3"));
}

TEST_F(PushesTest, SortedSetsAndEachConsumerGroupAreServed) {
  for (uint64_t client = 1; client <= 3; ++client) Sleep(client, "bzpopmin z 0");
  Sleep(4, "xreadgroup group g ann block 0 streams s >");
  Sleep(5, "xreadgroup group g bob block 0 streams s >");
  Sleep(6, "xreadgroup group h ann block 0 streams s >");
  Sleep(7, "xread block 0 streams s 0");
  Pushed({"zadd z nx 1 a 2 b", "xadd s * a 1 b 2 c 3"});
  EXPECT_THAT(Sent(),
              ::testing::UnorderedElementsAre("bzpopmin z 0", "bzpopmin z 0",
                                              "xreadgroup group g ann block 0 streams s >",
                                              "xreadgroup group h ann block 0 streams s >"));
}

TEST_F(PushesTest, TheSignalOfAFollowedPushAndNewcomersWaitForOneProbe) {
  Sleep(1, "blpop q 1");
  Sleep(2, "blpop q 2");
  Pushed({"lpush q job"});
  Signal("q");
  Answer(kJob);
  EXPECT_THAT(replies_, ElementsAre(Pair(1, kJob)));
  Block(3, "blpop q 3");
  EXPECT_THAT(Sent(), IsEmpty());
  Pass(kRecheckAfter);
  for (const char* client : {"the oldest", "the newcomer"}) {
    EXPECT_THAT(Sent(), ElementsAre("exists q")) << client;
    Answer(":0\r\n");
  }
  EXPECT_THAT(Sent(), IsEmpty());
}

TEST_F(PushesTest, NeitherAFailedPushNorATransactionDelaysALaterSignal) {
  for (uint64_t client = 1; client <= 3; ++client) Sleep(client, "blpop q 0");
  Pushed({"lpushx q job"});
  AnswerAll(kNull);
  Pushed({"lpush q job", "lpush q job"});
  AnswerAll(kJob);
  Signal("q");
  Signal("q");
  EXPECT_THAT(Sent(), ElementsAre("blpop q 0"));
}

TEST_F(PushesTest, APopReplacesAProbeAndTheTurnPassesOn) {
  Sleep(1, "blpop q 1");
  Sleep(2, "blpop q 2");
  Happen(pubsub::Gap());
  Pushed({"lpush q job"});
  Answer(":1\r\n");
  EXPECT_THAT(Sent(), ElementsAre("blpop q 1", "exists q"));
}

TEST_F(PushesTest, AReplacedProbeStillRevealsABacklog) {
  for (uint64_t client = 1; client <= 3; ++client)
    Sleep(client, "blpop q " + std::to_string(client));
  Happen(pubsub::Gap());
  Pushed({"lpush q job"});
  Answer(":1\r\n");
  Pushed({"lpush q job"});
  EXPECT_THAT(Sent(), ElementsAre("blpop q 1", "exists q", "blpop q 2", "blpop q 3"));
}

TEST_F(PushesTest, AMoveServesTheClientsOfItsDestination) {
  Sleep(1, "brpoplpush q r 0");
  Sleep(2, "brpoplpush r q 0");
  Sleep(3, "blpop q 0");
  Pushed({"lpush q job"});
  EXPECT_THAT(Sent(), ElementsAre("brpoplpush q r 0", "brpoplpush r q 0", "blpop q 0"));
}

TEST_F(PushesTest, AMoveAcrossGroupsKeepsItsPlace) {
  Sleep(1, "brpoplpush q far 0");
  Sleep(2, "blpop q 0");
  Pushed({"lpush q job"});
  EXPECT_THAT(Sent(), IsEmpty());
  Signal("q");
  EXPECT_THAT(Sent(), ElementsAre("brpoplpush q far 0"));
}

TEST_F(PushesTest, EarlierKeysOfOtherGroupsAreSkippedOnlyIfTheyWereEmpty) {
  Sleep(1, "blpop far a q 1");
  Block(2, "blpop far a q 2");
  Pushed({"lpush q a b"});
  EXPECT_THAT(Sent(), ElementsAre("exists far", "blpop a q 1"));
}

TEST_F(PushesTest, AnEarlierKeyIsNotSkippedWhileItMayHaveMoreElements) {
  Sleep(1, "blpop far q 1");
  Sleep(2, "blpop far q 2");
  Signal("far");
  Pushed({"lpush q job"});
  EXPECT_THAT(Sent(), ElementsAre("blpop far 1"));
}

TEST_F(PushesTest, AClientKeepsWaitingIfThePushFails) {
  Sleep(1, "brpoplpush q r 0");
  for (const char* reply : {kNull, "-OOM\r\n", "-WRONGTYPE\r\n", "-TIMEOUT no leader\r\n"}) {
    Pushed({"lpush q job"});
    Answer(reply);
    Pass(std::chrono::seconds(1));
    Pushed({"lpushx q job"});
    EXPECT_THAT(Sent(), ElementsAre("exists q"));
    Answer(":0\r\n");
  }
  Signal("q");
  Pass(kRecheckAfter);
  Answer(":1\r\n");
  Answer(kJob);
  EXPECT_THAT(replies_, ElementsAre(Pair(1, kJob)));
}

TEST_F(PushesTest, ThePopOutlastsItsClientAndItsTimeout) {
  for (uint64_t client = 1; client <= 3; ++client) Sleep(client, "blpop q 1");
  Pushed({"lpush q job job job"});
  waiters_.Cancel(1);
  Pass(std::chrono::seconds(2));
  for (const char* reply : {kJob, kJob, "-UNKNOWN\r\n"}) Answer(reply);
  EXPECT_THAT(replies_, ElementsAre(Pair(2, kJob), Pair(3, "-UNKNOWN\r\n")));
  EXPECT_THAT(Sent(), ElementsAre("kdb.unpop 0 -1 lpush q job"));
}

TEST_F(PushesTest, ADrainPutsBackThePopOfAClientThatHasLeft) {
  Sleep(1, "blpop q 0");
  Pushed({"lpush q job"});
  waiters_.Cancel(1);
  waiters_.Drain({});
  Answer(kJob);
  EXPECT_THAT(Sent(), ElementsAre("kdb.unpop 0 -1 lpush q job"));
}

TEST_F(PushesTest, AProxyWithoutRivalsReportsAKeyOnlyOnce) {
  for (uint64_t client = 1; client <= 20; ++client) {
    Sleep(client, "blpop q 0");
    Pushed({"lpush q job"});
    Signal("q");
    Answer(kJob);
  }
  EXPECT_EQ(reports_, 1);
}

TEST_F(PushesTest, NothingFollowsAfterTheStop) {
  Sleep(1, "blpop q 0");
  waiters_.Stop();
  Pushed({"lpush q job"});
  EXPECT_THAT(Sent(), IsEmpty());
}

}  // namespace
}  // namespace kdb::blocking
