// Tries that begin with a read.
#include "pkg/blocking/probes.h"

#include <fmt/format.h>

#include "pkg/blocking/waiters_fixture_test.h"
#include "pkg/shard/feature_versions.h"

namespace kdb::blocking {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::Pair;

constexpr char kGroupRead[] = "xreadgroup group g ann block 0 streams s >";

class ProbesTest : public WaitersTest {
 protected:
  explicit ProbesTest(bool transactions = false) : WaitersTest(transactions) {
    shows_probes_ = true;
  }
};

TEST_F(ProbesTest, AnEmptyKeyIsOnlyReadAndASignalPopsAtOnce) {
  Sleep(1, "blpop q 0");
  Signal("q");
  EXPECT_THAT(Sent(), ElementsAre("blpop q 0"));
  Answer(kJob);
  Block(2, "blpop q 1");
  EXPECT_THAT(Sent(), ElementsAre("exists q"));
  Answer(":0\r\n");
  Pass(std::chrono::seconds(1));
  EXPECT_THAT(Sent(), IsEmpty());
  EXPECT_EQ(replies_[2], kNull);
}

TEST_F(ProbesTest, ABusyKeyIsNotProbed) {
  Sleep(1, "blpop q 0");
  Happen(pubsub::Gap());
  Answer(":1\r\n");
  for (uint64_t client = 2; client < 5; ++client) {
    Answer(kJob);
    Block(client, "blpop q 0");
    EXPECT_THAT(Sent(), ElementsAre("blpop q 0"));
  }
}

TEST_F(ProbesTest, ANewcomerLeavesAnElementToAnOlderClient) {
  Sleep(1, "blpop q 1");
  Block(2, "blpop q 2");
  Answer(":1\r\n");
  EXPECT_THAT(Sent(), ElementsAre("blpop q 1"));
  Answer(kJob);
  EXPECT_THAT(Sent(), ElementsAre("blpop q 2"));
}

TEST_F(ProbesTest, ANewcomerLearnsOfAnotherType) {
  Sleep(1, "blpop q 1");
  Block(2, "blpop q 2");
  for (int i = 0; i < 2; ++i) {
    Answer(":1\r\n");
    Answer("-WRONGTYPE\r\n");
  }
  EXPECT_THAT(replies_, ElementsAre(Pair(2, "-WRONGTYPE\r\n")));
  EXPECT_THAT(Sent(), IsEmpty());
}

TEST_F(ProbesTest, ANewcomerLearnsOfAnUnfinishedUpgrade) {
  redis::Command later = *redis::FindCommand("brpop");
  later.level = shard::kFinalized.groups;
  const std::string refusal = "-ERR 'brpop' is not available yet\r\n";
  Sleep(1, "blpop q 0");
  Block(2, later, "brpop q 0");
  EXPECT_THAT(Sent(), ElementsAre("brpop q 0"));
  Answer(refusal);
  EXPECT_THAT(replies_, ElementsAre(Pair(2, refusal)));
}

TEST_F(ProbesTest, ACommandOfTheFloorProbesInItsFirstTry) {
  Sleep(1, "blpop q 0");
  Block(2, "blmovem q r left left 0 count 3 bulk");
  EXPECT_THAT(Sent(), ElementsAre("exists q"));
}

class StreamProbesTest : public ProbesTest {
 protected:
  StreamProbesTest() : ProbesTest(/*transactions=*/true) {}
};

TEST_F(StreamProbesTest, TheFirstTryWithANewerOptionIsNoProbe) {
  redis::Command later = *redis::FindCommand("xreadgroup");
  later.newer_form = {shard::kFinalized.groups, [](auto args) { return args[4] == "maxcount"; }};
  const std::string capped = "xreadgroup group g bob maxcount 1 block 0 streams s >";
  Sleep(1, kGroupRead);
  Block(2, later, capped);
  EXPECT_THAT(Sent(), ElementsAre(capped));
  Answer("-ERR this form of 'xreadgroup' is not available yet\r\n");
}

TEST_F(StreamProbesTest, ALargeReplyEndsTheProbes) {
  Sleep(1, kGroupRead);
  Block(2, kGroupRead);
  EXPECT_THAT(Sent(), ElementsAre("xinfo groups s; xrevrange s + - count 1; xinfo consumers s g"));
  Answer("+" + std::string(kMaxProbeReplyBytes, 'x') + "\r\n");
  Answer(kNull);
  Block(3, kGroupRead);
  EXPECT_THAT(Sent(), ElementsAre(kGroupRead));
}

Request RequestOf(std::string_view line) {
  const std::vector<std::string_view> args = redis::Words(line);
  return {*redis::FindCommand(args[0]), args, resp::Version::kResp2};
}

TEST(Probes, NoneHidesAnErrorOrPendingEntries) {
  for (const char* line : {"blmove a b left RIGHT 0", "brpoplpush a b 0", "blmpop 0 1 a left",
                           "bzmpop 0 1 a max count 2", kGroupRead}) {
    EXPECT_TRUE(HasProbe(RequestOf(line))) << line;
  }
  for (const char* line :
       {"blmove a b left up 0", "blpop a -1", "blmpop 0 1 a min", "bzmpop 0 1 a max count 0",
        "xread block 0 streams s 0", "xreadgroup group g ann block 0 streams s t > 0"}) {
    EXPECT_FALSE(HasProbe(RequestOf(line))) << line;
  }
}

TEST(Probes, AStreamIsEmptyOnlyForAKnownGroupAndAFreshConsumer) {
  auto finding = [](const char* group, const char* newest, const char* consumer, int64_t idle) {
    return ReadProbeOfStreams(
        RequestOf(kGroupRead), /*with_consumer=*/true,
        fmt::format("*3\r\n*1\r\n*4\r\n+name\r\n+{}\r\n+last-delivered-id\r\n+9-0\r\n"
                    "*1\r\n*2\r\n+{}\r\n*0\r\n*1\r\n%2\r\n+name\r\n+{}\r\n+idle\r\n:{}\r\n",
                    group, newest, consumer, idle));
  };
  EXPECT_EQ(finding("g", "9-0", "ann", 0), Finding::kEmpty);
  EXPECT_EQ(finding("g", "10-0", "ann", 0), Finding::kElements);
  EXPECT_EQ(finding("h", "9-0", "ann", 0), Finding::kUnclear);
  EXPECT_EQ(finding("g", "9-0", "bob", 0), Finding::kUnclear);
  EXPECT_EQ(finding("g", "9-0", "ann", kConsumerFreshMs), Finding::kUnclear);
}

}  // namespace
}  // namespace kdb::blocking
