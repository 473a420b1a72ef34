// Scripts that are tried as reads, on several groups with real states.
#include "absl/strings/escaping.h"
#include "pkg/base/sha1.h"
#include "pkg/rounds/cluster_fixture_test.h"

namespace kdb::rounds {
namespace {

// It appends ARGV[2] to the key ARGV[1], or reads that key.
constexpr char kMayAppend[] =
    "if ARGV[2] then return redis.call('append', ARGV[1], ARGV[2]) end "
    "return redis.call('get', ARGV[1])";

class TriesTest : public RoundsTest {
 protected:
  TriesTest() {
    WarmUp();
    for (int i = 0; i < 50; ++i) Call({"EVAL", kMayAppend, "1", a_, a_});
  }

  const routing::RouterMetrics counted_{proxy_->metrics};
};

TEST_F(TriesTest, OnlyACallThatWritesTakesAnEntry) {
  const uint64_t before = group(1).entries;
  EXPECT_EQ(Call({"EVAL", kMayAppend, "1", a_, a_}), "$-1");
  EXPECT_EQ(Call({"EVAL", kMayAppend, "1", a_, a_, "x"}), ":1");
  EXPECT_EQ(Call({"EVAL", kMayAppend, "1", a_, a_}), "$1 x");
  EXPECT_EQ(group(1).entries, before + 1);
}

TEST_F(TriesTest, APipelineKeepsItsOrder) {
  routing::ClientHandle client;
  const std::string& first = Send({"EVAL", kMayAppend, "1", a_, a_}, client);
  Send({"EVAL", kMayAppend, "1", a_, a_, "1"}, client);
  const std::string& second = Send({"GET", a_}, client);
  const std::string& third = Send({"EVAL", kMayAppend, "1", a_, a_}, client);
  Send({"APPEND", a_, "2"}, client);
  EXPECT_EQ(Await(Send({"EVAL", kMayAppend, "1", a_, a_}, client)), "$2 12");
  EXPECT_THAT((Words{first, second, third}), ::testing::ElementsAre("$-1", "$1 1", "$1 1"));
  EXPECT_EQ(counted_.tries_logged.Value(), 2);
}

TEST_F(TriesTest, AKeyOfAnotherGroupLeadsToARoundInOrder) {
  Call({"SET", b_, "before"});
  routing::ClientHandle client;
  const std::string& seen = Send({"EVAL", kMayAppend, "1", a_, b_}, client);
  Send({"SET", b_, "after"}, client);
  EXPECT_EQ(Await(seen), "$6 before");
  EXPECT_EQ(counted_.tries_logged.Value(), 1);
  ExpectNothingOpen();
}

TEST_F(TriesTest, ALostReplyAfterAFailedTryAppliesOnce) {
  group(1).answers = [lost = false](std::string_view) mutable { return std::exchange(lost, true); };
  EXPECT_EQ(Call({"EVAL", kMayAppend, "1", a_, a_, "x"}), ":1");
  EXPECT_EQ(Call({"GET", a_}), "$1 x");
  EXPECT_EQ(counted_.tries_logged.Value(), 1);
}

TEST_F(TriesTest, EvalMakesTheScriptKnownInEachGroup) {
  EXPECT_EQ(Call({"EVAL", kMayAppend, "1", b_, b_}), "$-1");
  EXPECT_EQ(counted_.tries_logged.Value(), 1);
  Proxy other(*this, 2);
  const std::array<uint8_t, 20> bytes = Sha1(kMayAppend);
  const std::string digest = absl::BytesToHexString(std::string(bytes.begin(), bytes.end()));
  routing::ClientHandle client;
  EXPECT_EQ(Await(Send({"EVALSHA", digest, "1", b_, b_}, client, &other)), "$-1");
}

TEST_F(TriesTest, ATransactionGoesThroughTheLog) {
  const uint64_t before = group(1).entries;
  EXPECT_EQ(Await(SendTransaction({{"EVAL", kMayAppend, "1", a_, a_}})), "*1 $-1");
  EXPECT_EQ(group(1).entries, before + 1);
  EXPECT_EQ(counted_.tries_logged.Value(), 0);
}

}  // namespace
}  // namespace kdb::rounds
