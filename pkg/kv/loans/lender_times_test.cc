// Rounds of groups whose log times differ, because clocks were ahead.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/kv/loans/loan_fixture_test.h"

namespace kdb::kv {
namespace {

constexpr int64_t kLeadOfAYearMs = 365 * int64_t{86'400'000};

class ApartRoundTest : public LoanTest {
 protected:
  // Returns the text of the result.
  std::string Converted(const wire::Op& op) {
    TestRound round = Round({op});
    round.home_level = kClockLevel;
    round.Commit();
    round.Finish();
    ExpectSettled();
    return Results(round).at(0);
  }
  std::string Converted(std::string_view line) { return Converted(CommandOp(line)); }
  void Pass(int64_t ms) {
    wall_ms_ += ms;
    for (LoanGroup* group : {&a_, &b_, &home_}) group->log.now_ms = group->calendar.LogOf(wall_ms_);
  }
  // Returns the last integer of the reply.
  static int64_t Last(const std::string& reply) {
    return std::stoll(reply.substr(reply.rfind(':') + 1));
  }
  // A log time that is ahead loses a millisecond in each second.
  static auto About(int64_t ms) {
    return ::testing::AllOf(::testing::Ge(ms - ms / 1000 - 2), ::testing::Le(ms + ms / 999 + 2));
  }

  int64_t wall_ms_ = kNoon;
};

// The parameter is the group that is a year ahead: the lender or the home.
class OneAheadRoundTest : public ApartRoundTest, public ::testing::WithParamInterface<uint64_t> {
 protected:
  OneAheadRoundTest() { Group(GetParam()).PutAhead(kLeadOfAYearMs); }
};
INSTANTIATE_TEST_SUITE_P(LenderOrHome, OneAheadRoundTest, ::testing::Values(1, 3));

TEST_P(OneAheadRoundTest, KeysKeepTheirTimeToLiveAndNoLogTimeIsLifted) {
  a_.Run("SET {a}k v EX 100");
  home_.Run("SET {h}k v EX 50");
  EXPECT_EQ(Converted(TransactionOp(
                {"RENAME {a}k {h}new", "RENAME {h}k {a}new", "SET {b}k v EX 20", "TTL {h}new"})),
            "*4\r\n+OK\r\n+OK\r\n+OK\r\n:100\r\n");
  EXPECT_THAT(Last(home_.Read("PTTL {h}new")), About(100'000));
  EXPECT_THAT(Last(a_.Read("PTTL {a}new")), About(50'000));
  EXPECT_THAT(Last(b_.Read("PTTL {b}k")), About(20'000));
  for (LoanGroup* group : {&a_, &b_, &home_}) {
    EXPECT_EQ(group->stats().log_time_ms, group->calendar.LogOf(kNoon));
  }
  Pass(101'000);
  for (LoanGroup* group : {&a_, &b_, &home_}) {
    group->Expire();
    EXPECT_EQ(group->stats().keys, 0);
  }
  ExpectSettled();
}

TEST_P(OneAheadRoundTest, AnAbsoluteTimeStaysTheSameFarAhead) {
  const int64_t at_ms = kNoon + 30 * int64_t{86'400'000};
  const std::string stored = std::to_string(a_.calendar.LogOf(at_ms));
  a_.Run("SET {a}k v PXAT " + stored);
  a_.Run("HSET {a}h f v");
  a_.Run("HPEXPIREAT {a}h " + stored + " FIELDS 1 f");
  Converted(TransactionOp({"RENAME {a}k {h}k", "RENAME {a}h {h}h"}));
  EXPECT_LE(std::abs(Last(home_.Read("PEXPIRETIME {h}k")) - at_ms), 1);
  EXPECT_LE(std::abs(Last(home_.Read("HPEXPIRETIME {h}h FIELDS 1 f")) - at_ms), 1);
}

TEST_P(OneAheadRoundTest, AKeyExpiresAtItsOwnMillisecond) {
  a_.Run("SET {a}gone v PX 10");
  a_.Run("SET {a}left v PX 11");
  a_.Run("HSET {a}h gone v left v");
  a_.Run("HPEXPIRE {a}h 10 FIELDS 1 gone");
  a_.Run("HPEXPIRE {a}h 11 FIELDS 1 left");
  a_.log.now_ms += 10;
  for (const int64_t home_later_ms : {-300, 0, 700}) {
    home_.log.now_ms += home_later_ms;
    EXPECT_EQ(Converted(TransactionOp({"EXISTS {h}k {a}gone", "EXISTS {a}left", "HKEYS {a}h",
                                       "APPEND {a}left x"}))
                  .substr(0, 26),
              "*4\r\n:0\r\n:1\r\n*1\r\n$4\r\nleft\r\n");
    EXPECT_EQ(a_.Read("PTTL {a}left"), ":1\r\n");
  }
}

TEST_P(OneAheadRoundTest, ManyRoundsDoNotChangeAnExpiryTime) {
  a_.Run("SET {a}k 0 EX 100");
  a_.Run("HSET {a}h f 0");
  a_.Run("HEXPIRE {a}h 100 FIELDS 1 f");
  auto times = [this] {
    return a_.Read("PEXPIRETIME {a}k") + a_.Read("HPEXPIRETIME {a}h FIELDS 1 f");
  };
  const std::string before = times();
  for (int round = 0; round < 20; ++round) {
    Pass(round * 53);
    home_.log.now_ms += round % 3;
    Converted(TransactionOp({"INCR {a}k", "HINCRBY {a}h f 1", "INCR {h}k"}));
  }
  EXPECT_EQ(a_.Read("GET {a}k"), "$2\r\n20\r\n");
  EXPECT_EQ(times(), before);
}

TEST_P(OneAheadRoundTest, TheFieldsOfALargeHashExpireInTheirNewGroup) {
  for (int i = 0; i < 60; ++i) {
    const std::string field = "f" + std::to_string(i);
    a_.Run("HSET {a}h " + field + " v");
    a_.Run("HEXPIRE {a}h " + std::to_string(10 + i * 10) + " FIELDS 1 " + field);
  }
  EXPECT_EQ(Converted("RENAME {a}h {h}h"), "+OK\r\n");
  EXPECT_THAT(Last(home_.Read("HPTTL {h}h FIELDS 1 f4")), About(50'000));
  home_.Run("HEXPIRE {h}h 5 FIELDS 1 f59");
  EXPECT_THAT(Last(home_.Read("HPTTL {h}h FIELDS 1 f59")), About(5000));
  EXPECT_EQ(home_.Run("COPY {h}h {h}copy"), ":1\r\n");
  Pass(205'000);
  EXPECT_EQ(home_.Read("HLEN {h}copy"), ":39\r\n");
  home_.Expire();
  EXPECT_EQ(home_.Read("HLEN {h}h"), ":39\r\n");
  EXPECT_EQ(Converted("RENAME {h}h {b}h"), "+OK\r\n");
  EXPECT_THAT(Last(b_.Read("HTTL {b}h FIELDS 1 f20")), About(5));
  Pass(400'000);
  b_.Expire();
  EXPECT_EQ(b_.stats().keys, 0);
  ExpectSettled();
}

TEST_P(OneAheadRoundTest, PendingEntriesKeepTheirIdleTimeAndIdsAreWallTime) {
  a_.Run("XADD {a}s 1-1 f v");
  a_.Run("XGROUP CREATE {a}s g 0");
  a_.Run("XREADGROUP GROUP g c STREAMS {a}s >");
  Pass(7000);
  EXPECT_THAT(Converted(TransactionOp({"XADD {a}s * f v", "RENAME {a}s {h}s"})),
              ::testing::HasSubstr(std::to_string(wall_ms_) + "-0"));
  EXPECT_EQ(home_.Run("XCLAIM {h}s g d 7100 1-1 JUSTID"), "*0\r\n");
  EXPECT_EQ(home_.Run("XCLAIM {h}s g d 6900 1-1 JUSTID"), "*1\r\n$3\r\n1-1\r\n");
  EXPECT_EQ(home_.Run("XCLAIM {h}s g c 100 1-1 JUSTID"), "*0\r\n");
}

TEST_P(OneAheadRoundTest, GroupsThatHoldExpiryKeepTheSameKeys) {
  a_.Run("SET {a}gone v PX 1");
  Pass(5);
  for (LoanGroup* group : {&a_, &home_}) {
    EXPECT_EQ(group->Run("kdb.sethold for 60"), "*2\r\n:1700000000005\r\n:60000\r\n");
    EXPECT_THAT(group->Run("kdb.sethold from 1700000000009"),
                ::testing::StartsWith("*2\r\n:1700000000009\r\n"));
  }
  Pass(5000);
  a_.Run("SET {a}held v PXAT 1");
  home_.Run("SET {h}held v PXAT 1");
  home_.log.now_ms += 200;
  EXPECT_EQ(Converted(TransactionOp(
                {"EXISTS {a}gone", "RENAME {a}held {h}new", "RENAME {h}held {a}new"})),
            "*3\r\n:0\r\n+OK\r\n+OK\r\n");
  EXPECT_EQ(a_.Read("EXISTS {a}new"), ":1\r\n");
  EXPECT_EQ(home_.Read("EXISTS {h}new"), ":1\r\n");
}

TEST_F(ApartRoundTest, ClocksThatAreStillWrongRefuseTheRun) {
  a_.log.now_ms += 2501;
  EXPECT_EQ(Converted("MSET {a}k v {h}k v"), "run code 8");
  ++home_.log.now_ms;
  EXPECT_EQ(Converted("MSET {a}k v {h}k v"), "+OK\r\n");
  EXPECT_EQ(home_.stats().log_time_ms, kNoon + 1);
}

TEST_F(ApartRoundTest, ALeadWithinThePatienceLiftsNoLender) {
  home_.PutAhead(3000);
  TestRound round = Round("MSET {a}k v {h}k v");
  round.home_level = kClockLevel;
  round.run.patience_ms = 4000;
  EXPECT_EQ(round.Commit(), wire::LoanCode::kDone);
  round.Finish();
  EXPECT_EQ(a_.stats().log_time_ms, kNoon);
}

TEST_F(ApartRoundTest, ALenderThatMayBeOlderGetsNoTimeMap) {
  b_.PutAhead(kLeadOfAYearMs);
  b_.Run("XADD {b}s 1-1 f v");
  EXPECT_EQ(Converted("RENAME {b}s {h}s"), "+OK\r\n");
  TestRound round = Round("RENAME {h}s {a}s");
  EXPECT_EQ(round.Commit(), wire::LoanCode::kLevel);
  round.Finish();
  EXPECT_EQ(Converted("RENAME {h}s {a}s"), "+OK\r\n");
}

// Members of the earlier release cannot decode these, and all members must answer alike.
TEST_F(ApartRoundTest, AGroupBelowTheLevelRefusesWhatIsNew) {
  LoanGroup old_lender(1, {}, Owner, kPriceLevel), old_home(kHome, {}, Owner, kPriceLevel);
  const wire::LoanOp lend{
      .kind = wire::LoanKind::kLend, .id = NewId(), .slots = {slot_a_}, .home_level = kClockLevel};
  EXPECT_EQ(old_lender.Loan(lend).code, wire::LoanCode::kMalformed);

  home_.PutAhead(kLeadOfAYearMs);
  home_.Run("XADD {h}s 1-1 f v");
  EXPECT_EQ(Converted("RENAME {h}s {a}s"), "+OK\r\n");
  auto run = [&](std::string_view line, std::optional<uint32_t> home_level) {
    auto send = [&](uint64_t gid, const wire::Op& op) {
      return std::string((gid == 1 ? a_ : old_home).Reply(op));
    };
    TestRound round({kHome, kNoon + 1000, 0, ++attempts_}, {CommandOp(line)}, Owner, send);
    round.home_level = home_level;
    const wire::LoanCode code = round.Commit();
    round.Finish();
    return code;
  };
  EXPECT_EQ(run("EXISTS {a}k {h}k", kClockLevel), wire::LoanCode::kMalformed);
  EXPECT_EQ(run("EXISTS {a}s {h}k", std::nullopt), wire::LoanCode::kMalformed);
  EXPECT_EQ(run("EXISTS {a}k {h}k", kPriceLevel), wire::LoanCode::kDone);
}

}  // namespace
}  // namespace kdb::kv
