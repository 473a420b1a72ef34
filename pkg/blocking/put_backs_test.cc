#include "pkg/blocking/put_backs.h"

#include "pkg/blocking/waiters_fixture_test.h"

namespace kdb::blocking {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Pair;

class PutBacksTest : public WaitersTest {
 protected:
  static constexpr char kVersion[] = "*1\r\n:15\r\n";  // of a missing key, at rev 7
  static constexpr char kUnpop[] = "kdb.unpop 7 -1 lpush q job";

  PutBacksTest() : WaitersTest(/*transactions=*/true) {}

  // Answers a try of one key.
  void AnswerTry(int64_t pttl, const std::string& pop) {
    Answer("*3\r\n:" + std::to_string(pttl) + "\r\n" + pop + kVersion);
  }
  void LeaveDuringPop(int64_t pttl = -1) {
    Block(1, "blpop q 0");
    waiters_.Cancel(1);
    AnswerTry(pttl, kJob);
  }
  void Refuse(routing::ReplyKind kind) {
    ASSERT_EQ(sent_.size(), 1);
    routing::ReplyDone done = std::move(sent_.front().second);
    sent_.clear();
    done(routing::Reply::Error(kind, "ERR refused"));
  }
  std::string TakeLog() {
    std::string text = log_.str();
    log_.str("");
    return text;
  }
};

TEST_F(PutBacksTest, AKeyThatIsPutBackKeepsItsTimeToLive) {
  Block(1, "blpop {q}none q {q}later 0");
  EXPECT_THAT(Sent(), ElementsAre("pttl {q}none; pttl q; pttl {q}later; "
                                  "blpop {q}none q {q}later 0; kdb.watch {q}none"));
  waiters_.Cancel(1);
  Answer(std::string("*5\r\n:-2\r\n:5000\r\n:7\r\n") + kJob + kVersion);
  EXPECT_THAT(Sent(), ElementsAre("kdb.unpop 7 5000 lpush q job"));
}

TEST_F(PutBacksTest, APopOfSeveralSlotsReadsOnlyTheRev) {
  Block(1, "blpop a q 0");
  EXPECT_THAT(Sent(), ElementsAre("blpop a q 0; kdb.watch a"));
  waiters_.Cancel(1);
  Answer(std::string("*2\r\n") + kJob + kVersion);
  EXPECT_THAT(Sent(), ElementsAre(kUnpop));
}

TEST_F(PutBacksTest, MovesAndPlainPopsOfSeveralSlotsNeedNoTransaction) {
  Block(1, "lmpop 2 a b left");
  Block(2, "blmove c d left left 0");
  EXPECT_THAT(Sent(), ElementsAre("lmpop 2 a b left", "blmove c d left left 0"));
}

TEST_F(PutBacksTest, TheClientGetsOnlyThePopsPartOfTheReply) {
  const std::string like_a_version = "*2\r\n$1\r\nq\r\n$8\r\n*1\r\n:3\r\n\r\n";
  Block(1, "blpop q 0");
  AnswerTry(9, "-WRONGTYPE\r\n");
  Block(2, "blpop q 0");
  Answer("-UNKNOWN\r\n");
  Block(3, "blpop q 0");
  AnswerTry(-1, like_a_version);
  Block(4, "blpop q 0");
  AnswerTry(-2, kNull);
  EXPECT_THAT(replies_, ElementsAre(Pair(1, "-WRONGTYPE\r\n"), Pair(2, "-UNKNOWN\r\n"),
                                    Pair(3, like_a_version)));
}

TEST_F(PutBacksTest, TheTimeRunsOnUntilAReplyIsPutBack) {
  const std::vector<std::string_view> args = redis::Words("blpop q 0");
  const auto request =
      std::make_shared<Request>(*redis::FindCommand("blpop"), args, resp::Version::kResp2);
  waiters_.Block(1, request,
                 [this](std::string reply, Clock::Duration) { replies_[1] = std::move(reply); });
  AnswerTry(5000, kJob);
  EXPECT_EQ(replies_[1], kJob);
  for (int i = 0; i < 2; ++i) {
    Pass(std::chrono::seconds(3));
    waiters_.PutBack(request, kJob);
  }
  EXPECT_THAT(Sent(), ElementsAre("kdb.unpop 7 2000 lpush q job", "kdb.unpop 7 0 lpush q job"));
}

TEST_F(PutBacksTest, IsSentAgainWhileNothingRan) {
  using routing::ReplyKind;
  LeaveDuringPop();
  for (const auto kind : {ReplyKind::kTimeout, ReplyKind::kDiskFull, ReplyKind::kAbandoned}) {
    Refuse(kind);
    EXPECT_THAT(Sent(), IsEmpty());
    Pass(kPutBackPause);
    EXPECT_THAT(Sent(), ElementsAre(kUnpop));
  }
  Answer(":1\r\n");
  Pass(kPutBackPause);
  waiters_.Stop();
  EXPECT_THAT(Sent(), IsEmpty());
  EXPECT_EQ(TakeLog(), "");
}

TEST_F(PutBacksTest, AFailureThatMayHaveRunOrCannotPassIsLoggedAndNotRepeated) {
  for (const std::string error : {"UNKNOWN", "WRONGTYPE"}) {
    LeaveDuringPop();
    Answer("-" + error + "\r\n");
    Pass(kPutBackPause);
    EXPECT_THAT(Sent(), IsEmpty());
    EXPECT_THAT(TakeLog(), HasSubstr("elements of \"q\" in database 0 may be lost: " + error));
  }
}

TEST_F(PutBacksTest, APopOfUnknownOutcomeWithoutAClientIsLogged) {
  Block(1, "blpop q 0");
  waiters_.Cancel(1);
  Answer("-UNKNOWN\r\n");
  EXPECT_THAT(TakeLog(), HasSubstr("may be lost: the outcome of the pop is unknown"));
}

TEST_F(PutBacksTest, ItsRequestLivesUntilTheProxyStopsAndLogsTheLoss) {
  const std::vector<std::string_view> args = redis::Words("blpop q 0");
  const auto request =
      std::make_shared<Request>(*redis::FindCommand("blpop"), args, resp::Version::kResp2);
  waiters_.PutBack(request, kJob);
  Refuse(routing::ReplyKind::kTimeout);
  EXPECT_EQ(request.use_count(), 2);
  waiters_.Stop();
  EXPECT_EQ(request.use_count(), 1);
  EXPECT_THAT(TakeLog(), HasSubstr("may be lost: the proxy is stopping"));
  Pass(kPutBackPause);
  EXPECT_THAT(Sent(), IsEmpty());
}

}  // namespace
}  // namespace kdb::blocking
