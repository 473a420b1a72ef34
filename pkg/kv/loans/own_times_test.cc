// Rounds of groups whose clocks differ. Each group keeps its log time.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/base/apply_levels.h"
#include "pkg/kv/loans/loan_fixture_test.h"

namespace kdb::kv {
namespace {

class OwnTimeTest : public LoanTest {
 protected:
  static constexpr char kWaitsForExpiry[] = "run code 7";

  void Pass(int64_t ms) {
    for (LoanGroup* group : {&a_, &b_, &home_}) group->log.now_ms += ms;
  }
  // The lends are logged at once, and the run `delay_ms_` later.
  std::string InRound(const wire::Op& op) {
    TestRound round = Round({op});
    round.home_level = kOwnTimeLevel;
    round.run.expires_in_order = in_order_;
    round.Borrow();
    Pass(delay_ms_);
    round.Commit();
    round.Finish();
    ExpectSettled();
    return Results(round).at(0);
  }
  std::string InRound(std::string_view line) { return InRound(CommandOp(line)); }
  // Returns the last integer of the reply to a read.
  static int64_t NumberAt(LoanGroup& group, const std::string& line) {
    const std::string reply = group.Read(line);
    return std::stoll(reply.substr(reply.rfind(':') + 1));
  }

  int64_t delay_ms_ = 0;
  bool in_order_ = false;
};

TEST_F(OwnTimeTest, ARunAndItsReturnLiftNoLogTime) {
  a_.log.now_ms += 900;
  home_.log.now_ms += 400;
  EXPECT_EQ(InRound("MSET {a}k v {b}k v {h}k v"), "+OK\r\n");
  EXPECT_EQ(a_.stats().log_time_ms, kNoon + 900);
  EXPECT_EQ(b_.stats().log_time_ms, kNoon);
  EXPECT_EQ(home_.stats().log_time_ms, kNoon + 400);
}

TEST_F(OwnTimeTest, AHomeOfTheLevelBeforeStillLiftsItsLender) {
  LoanGroup old_home(kHome, {}, Owner, kOwnTimeLevel - 1);
  a_.Run("SET {a}k v PX 300");
  old_home.log.now_ms += 400;
  auto send = [&](uint64_t gid, const wire::Op& op) {
    return std::string((gid == kHome ? old_home : a_).Reply(op));
  };
  TestRound round({kHome, kNoon + 1400, 0, 1}, {CommandOp("EXISTS {a}k {h}k")}, Owner, send);
  round.run.expires_in_order = true;
  EXPECT_EQ(round.Commit(), wire::LoanCode::kMalformed);
  round.run.expires_in_order = false;
  round.Commit();
  round.Finish();
  EXPECT_EQ(Results(round).at(0), ":0\r\n");
  EXPECT_EQ(a_.Read("EXISTS {a}k"), ":0\r\n");
}

TEST_F(OwnTimeTest, EachKeyAndFieldExpiresByTheTimeOfItsGroup) {
  for (const auto& [group, tag] : {std::pair(&a_, "a"), {&b_, "b"}, {&home_, "h"}}) {
    const std::string key = std::string("{") + tag + "}";
    group->Run("SET " + key + "k v PX 500");
    group->Run("HSET " + key + "h due v kept v");
    group->Run("HPEXPIRE " + key + "h 500 FIELDS 1 due");
  }
  const wire::Op look = TransactionOp(
      {"EXISTS {a}k", "EXISTS {b}k", "EXISTS {h}k", "HLEN {a}h", "HLEN {b}h", "HLEN {h}h"});
  a_.log.now_ms += 500;
  EXPECT_EQ(InRound(look), "*6\r\n:0\r\n:1\r\n:1\r\n:1\r\n:2\r\n:2\r\n");
  home_.log.now_ms += 500;
  EXPECT_EQ(InRound(look), "*6\r\n:0\r\n:1\r\n:0\r\n:1\r\n:2\r\n:1\r\n");
}

TEST_F(OwnTimeTest, AWriteKeepsAKeyThatOnlyAnotherGroupWouldHide) {
  a_.Run("SET {a}n 1 PX 500");
  home_.log.now_ms += 900;
  EXPECT_EQ(InRound(TransactionOp({"INCR {a}n", "SETRANGE {a}n 1 0", "SET {a}n x NX", "GET {h}k"})),
            "*4\r\n:2\r\n:2\r\n$-1\r\n$-1\r\n");
  EXPECT_EQ(a_.Read("PTTL {a}n"), ":500\r\n");
  EXPECT_EQ(InRound(TransactionOp({"EXPIRE {a}n 0", "EXISTS {a}n {h}k"})), "*2\r\n:1\r\n:0\r\n");
}

TEST_F(OwnTimeTest, AnAbsoluteTimeIsPastOnlyByTheKeysOwnGroup) {
  a_.Run("SET {a}old v");
  a_.Run("HSET {a}h expire v getex v");
  home_.log.now_ms += 900;
  const std::string at = std::to_string(kNoon + 500);
  InRound(TransactionOp({"SET {a}new v PXAT " + at, "PEXPIREAT {a}old " + at,
                         "HPEXPIREAT {a}h " + at + " FIELDS 1 expire",
                         "HGETEX {a}h PXAT " + at + " FIELDS 1 getex",
                         "HSETEX {a}h PXAT " + at + " FIELDS 1 setex v", "GET {h}k"}));
  EXPECT_EQ(a_.Read("EXISTS {a}new {a}old"), ":2\r\n");
  EXPECT_EQ(a_.Read("HLEN {a}h"), ":3\r\n");
  EXPECT_EQ(InRound(TransactionOp({"PTTL {a}new", "HPTTL {a}h FIELDS 1 setex", "GET {h}k"})),
            "*3\r\n:1\r\n*1\r\n:1\r\n$-1\r\n");

  EXPECT_EQ(
      InRound(TransactionOp({"PEXPIRE {a}old -1", "HPEXPIRE {a}h 0 FIELDS 1 expire",
                             "HGETEX {a}h PX 0 FIELDS 1 getex", "HSETEX {a}h PX 0 FIELDS 1 setex v",
                             "EXISTS {a}old {a}h {h}k"})),
      "*5\r\n:1\r\n*1\r\n:2\r\n*1\r\n$1\r\nv\r\n:1\r\n:0\r\n");
}

TEST_F(OwnTimeTest, ANewTimeToLiveLastsInEveryGroup) {
  a_.log.now_ms += 900;
  InRound(TransactionOp({"SET {a}k v PX 100", "SET {b}k v PX 100", "SET {h}k v PX 100"}));
  EXPECT_EQ(a_.Read("PTTL {a}k"), ":100\r\n");
  EXPECT_EQ(b_.Read("PEXPIRETIME {b}k"), a_.Read("PEXPIRETIME {a}k"));
  EXPECT_EQ(home_.Read("PEXPIRETIME {h}k"), a_.Read("PEXPIRETIME {a}k"));
}

TEST_F(OwnTimeTest, ADeadlineCountsInTheHomesTime) {
  a_.log.now_ms += 900;
  wire::Op op = CommandOp("MSET {a}k v {h}k v");
  op.not_after_ms = kNoon + 100;
  EXPECT_EQ(InRound(op), "+OK\r\n");
  home_.log.now_ms += 101;
  EXPECT_EQ(InRound(op), "late");
}

TEST_F(OwnTimeTest, ARunThatAsksForItSeesEqualTimesExpireTogether) {
  in_order_ = true;
  a_.Run("SET {a}k v PX 500");
  a_.Run("SET {a}later v PX 601");
  a_.Run("HSET {a}h first v due v kept v");
  a_.Run("HPEXPIRE {a}h 1 FIELDS 1 first");
  a_.Run("HPEXPIRE {a}h 500 FIELDS 1 due");
  home_.Run("SET {h}k v PX 500");
  home_.log.now_ms += 600;
  for (const int64_t later_ms : {0, 1}) {
    a_.log.now_ms += later_ms;
    EXPECT_EQ(InRound("EXISTS {a}k {h}k"), kWaitsForExpiry);
    EXPECT_EQ(InRound(TransactionOp({"HLEN {a}h", "GET {h}k"})), kWaitsForExpiry);
  }
  EXPECT_EQ(InRound("EXISTS {a}later {h}k"), ":1\r\n");
  // The home may have deleted a key that was due at the same time.
  EXPECT_EQ(InRound("EXISTS {a}k {h}deleted"), kWaitsForExpiry);
  a_.log.now_ms += 499;
  EXPECT_EQ(InRound("EXISTS {a}k {h}k"), ":0\r\n");
}

TEST_F(OwnTimeTest, AHoldEndsByTheTimeOfItsGroup) {
  a_.Run("SET {a}k v PX 10");
  for (LoanGroup* group : {&a_, &home_}) group->Run("kdb.sethold for 1");
  Pass(500);
  home_.log.now_ms += 600;
  EXPECT_EQ(InRound("DEL {a}k {h}k"), kWaitsForExpiry);
  EXPECT_EQ(a_.Read("EXISTS {a}k"), ":1\r\n");
}

// The parameters are the group whose clocks are ahead, by how much, and whether its log time is
// also an hour ahead of them. That makes it apart.
class CarriedExpiryTest
    : public OwnTimeTest,
      public ::testing::WithParamInterface<std::tuple<uint64_t, int64_t, bool>> {
 protected:
  CarriedExpiryTest() {
    Group(std::get<0>(GetParam())).log.now_ms += lead_ms_;
    if (std::get<2>(GetParam())) Group(std::get<0>(GetParam())).PutAhead(3'600'000);
    delay_ms_ = 30;
  }
  // Calls `carry` with both groups and their tags, for each direction.
  void ForEachWay(absl::FunctionRef<void(LoanGroup&, std::string, LoanGroup&, std::string)> carry) {
    const std::string tags[] = {"", "{a}", "{b}", "{h}"};
    for (const uint64_t from : {1, 2, 3}) {
      for (const uint64_t to : {1, 2, 3}) {
        SCOPED_TRACE(tags[from] + " to " + tags[to]);
        if (from != to) carry(Group(from), tags[from], Group(to), tags[to]);
      }
    }
  }

  const int64_t lead_ms_ = std::get<1>(GetParam());
};
INSTANTIATE_TEST_SUITE_P(Leads, CarriedExpiryTest,
                         ::testing::Combine(::testing::Values(1, 3),
                                            ::testing::Values(0, 800, 2200), ::testing::Bool()));

TEST_P(CarriedExpiryTest, KeysAndFieldsKeepTheirTimeToLive) {
  const int64_t rounding_ms = std::get<2>(GetParam()) ? 1 : 0;
  const auto kept = ::testing::AllOf(::testing::Ge(200 - delay_ms_ - rounding_ms),
                                     ::testing::Le(200 + lead_ms_ + 2 * delay_ms_ + rounding_ms));
  ForEachWay([&](LoanGroup& from, const std::string& a, LoanGroup& to, const std::string& b) {
    from.Run("SET " + a + "k v PX 200");
    EXPECT_EQ(InRound("RENAME " + a + "k " + b + "k"), "+OK\r\n");
    EXPECT_THAT(NumberAt(to, "PTTL " + b + "k"), kept);
    from.Run("HSET " + a + "h f v");
    from.Run("HPEXPIRE " + a + "h 200 FIELDS 1 f");
    EXPECT_EQ(InRound("COPY " + a + "h " + b + "copy REPLACE"), ":1\r\n");
    EXPECT_THAT(NumberAt(to, "HPTTL " + b + "copy FIELDS 1 f"), kept);
    EXPECT_EQ(NumberAt(from, "HPTTL " + a + "h FIELDS 1 f"), 200 - delay_ms_);
  });
}

TEST_P(CarriedExpiryTest, NoExpiredFieldComesBack) {
  ForEachWay([&](LoanGroup& from, const std::string& a, LoanGroup& to, const std::string& b) {
    from.Run("HSET " + a + "h gone v left v");
    from.Run("HPEXPIRE " + a + "h 10 FIELDS 1 gone");
    from.Run("HPEXPIRE " + a + "h 100 FIELDS 1 left");
    Pass(10);
    EXPECT_EQ(InRound("RENAME " + a + "h " + b + "new"), "+OK\r\n");
    EXPECT_EQ(to.Read("HKEYS " + b + "new"), "*1\r\n$4\r\nleft\r\n");
  });
}

TEST_F(OwnTimeTest, ClocksThatDifferBySecondsConvertNoAbsoluteTime) {
  home_.log.now_ms += 2500;
  InRound(TransactionOp({"SET {h}k v PXAT 1800000000123", "RENAME {h}k {a}k"}));
  EXPECT_EQ(NumberAt(a_, "PEXPIRETIME {a}k"), 1'800'000'000'123);
}

TEST_F(OwnTimeTest, DistantTimesAndKeysThatStayInTheirGroupAreExact) {
  home_.log.now_ms += 800;
  a_.Run("SET {a}far v PX 801000");
  a_.Run("SET {a}near v PX 800800");
  a_.Run("SET {a}stays v PX 1000");
  InRound(
      TransactionOp({"RENAME {a}far {h}far", "RENAME {a}near {h}near", "RENAME {a}stays {c}k"}));
  EXPECT_EQ(NumberAt(home_, "PEXPIRETIME {h}far"), kNoon + 801'000);
  EXPECT_EQ(NumberAt(home_, "PEXPIRETIME {h}near"), kNoon + 801'600);
  EXPECT_EQ(NumberAt(a_, "PEXPIRETIME {c}k"), kNoon + 1000);
}

}  // namespace
}  // namespace kdb::kv
