// Writes with many keys stop at their limit of memory: in apply, or before the log below
// kWideWriteLevel.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>
#include <string>

#include "pkg/kv/replica_fixture_test.h"
#include "pkg/kv/wide_refusal.h"

namespace kdb::kv {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

constexpr size_t kWideOpMemory = 1 << 20;
constexpr uint8_t kWideDatabase = 3;

class WideWriteTest : public ReplicaTest {
 protected:
  void Begin(uint32_t level) {
    log_.RaiseLevel(level);
    log_.OwnAll();
    OpenSession();
  }
  wire::Op Op(std::string line) {
    return CommandOp(lines_.emplace_back(std::move(line)), kWideDatabase);
  }
  // Returns `count` keys of 1,000 bytes, each followed by `after`.
  static std::string Keys(int count, std::string_view after = "") {
    std::string keys;
    for (int i = 0; i < count; ++i) keys += fmt::format(" {:k>1000}{}", i, after);
    return keys;
  }
  std::string BatchOf(const std::vector<wire::Op>& ops) {
    ++seq_;
    return EncodedBatch({.session = session_, .seq = seq_, .ack_below = seq_}, ops);
  }
  // Logs the batch as a leader does, and returns the first reply.
  std::string Lead(const std::string& batch, bool refuses = false, size_t memory = kWideOpMemory) {
    wire::BatchDraft draft(batch);
    const WideRefusals refusals =
        refuses ? RefuseWideWrites(draft, replica_.engine(), memory) : WideRefusals();
    log_.Add(EntryKind::kStampedBatch,
             EncodeBatchStamp({.max_op_bytes = memory}).append(draft.Encoded()));
    bytes_ = ExplainWideRefusals(refusals, Payload(Apply())).view();
    reply_ = wire::DecodeBatchReply(bytes_).value();
    return std::string(reply_.results.at(0).reply);
  }
  std::string Do(std::string line, bool refuses = false, size_t memory = kWideOpMemory) {
    return Lead(BatchOf({Op(std::move(line))}), refuses, memory);
  }

  std::deque<std::string> lines_;
};

TEST_F(WideWriteTest, ItIsTakenBackAtItsLimitAndTheBatchGoesOn) {
  Begin(kWideWriteLevel);
  EXPECT_EQ(Lead(BatchOf({Op("SET a old"), Op("MSET a new" + Keys(800, " v")), Op("GET a")})),
            "+OK\r\n");
  EXPECT_EQ(reply_.results[1].code, wire::ResultCode::kReply) << "a proxy must not split it";
  EXPECT_EQ(reply_.results[1].reply,
            "-ERR nothing was written: 'mset' needs more than 1 MiB (op-memory) for its keys, "
            "values and events; name fewer keys at once, or raise op-memory\r\n");
  EXPECT_EQ(reply_.results[2].reply, "$3\r\nold\r\n");
  EXPECT_EQ(Do("DBSIZE"), ":1\r\n");
  EXPECT_EQ(Do("MSET" + Keys(700, " v")), "+OK\r\n");
}

TEST_F(WideWriteTest, EarlierLevelsExecuteIt) {
  Begin(kWideWriteLevel - 1);
  EXPECT_EQ(Do("MSET" + Keys(800, " v")), "+OK\r\n");
}

TEST_F(WideWriteTest, EventsCountAndAreTakenBack) {
  Begin(kWideWriteLevel);
  Do("kdb.setstreamrule events\tCLASSES\tAn");
  EXPECT_THAT(Do("MSET" + Keys(400, " v")), HasSubstr("(op-memory)"));
  EXPECT_EQ(Do("DBSIZE"), ":0\r\n");
  EXPECT_EQ(Do("MSET" + Keys(300, " v")), "+OK\r\n");
  EXPECT_EQ(Do("XLEN events"), ":600\r\n");
}

TEST_F(WideWriteTest, TheExpiredKeysThatACommandComesAcrossCount) {
  Begin(kWideWriteLevel);
  ASSERT_EQ(Do("MSETEX 600" + Keys(600, " v") + " PX 1", false, SIZE_MAX), ":1\r\n");
  log_.now_ms += 10;
  for (const std::string command : {"DEL", "SUNIONSTORE", "PFMERGE"}) {
    EXPECT_THAT(Do(command + " to" + Keys(600)), HasSubstr("(op-memory)")) << command;
  }
  EXPECT_EQ(Do("DEL" + Keys(400)), ":0\r\n");
}

TEST_F(WideWriteTest, ItStopsItsScriptOrTransaction) {
  Begin(kWideWriteLevel);
  wire::Op transaction = Op("SET a 1");
  transaction.kind = wire::OpKind::kMulti;
  transaction.commands.push_back(Op("MSET" + Keys(800, " v")).commands.front());
  transaction.databases.push_back(kWideDatabase);
  EXPECT_THAT(Lead(BatchOf({transaction})), HasSubstr("name fewer keys at once"));
  wire::Op script = Op("EVAL redis.pcall('mset',unpack(ARGV)) 1 a" + Keys(800, " v"));
  EXPECT_THAT(Lead(BatchOf({script})), StartsWith("-"));
  EXPECT_EQ(Do("DBSIZE"), ":0\r\n");
}

TEST_F(WideWriteTest, TheLeaderOfAnEarlierLevelKeepsItOutOfTheLog) {
  Begin(kWideWriteLevel - 1);
  Lead(BatchOf({Op("SET a 1"), Op("MSET" + Keys(800, " v")), Op("DBSIZE")}), /*refuses=*/true);
  EXPECT_LT(log_.log().back().entry.data.size(), 10'000U);
  EXPECT_EQ(reply_.results[0].reply, "+OK\r\n");
  EXPECT_EQ(reply_.results[1].code, wire::ResultCode::kReply);
  EXPECT_THAT(std::string(reply_.results[1].reply), HasSubstr("'mset' needs more than 1 MiB"));
  EXPECT_EQ(reply_.results[2].reply, ":1\r\n");
  EXPECT_EQ(Do("MSET" + Keys(700, " v"), /*refuses=*/true), "+OK\r\n");
  Do("kdb.setstreamrule events");
  EXPECT_THAT(Do("MSET" + Keys(400, " v"), /*refuses=*/true), HasSubstr("(op-memory)"));
}

TEST_F(WideWriteTest, AWriteWithTooManyKeysStillFailsSoThatItsProxyCanSplitIt) {
  Begin(kWideWriteLevel - 1);
  for (const bool refuses : {true, false}) {
    EXPECT_THAT(Do("MSET" + Keys(6000, " v"), refuses), HasSubstr("(op-memory)"));
    EXPECT_EQ(reply_.results[0].code, wire::ResultCode::kFailed);
    log_.RaiseLevel(kWideWriteLevel);
  }
}

TEST_F(WideWriteTest, ARepeatGetsTheReplyOfTheLeaderThatExecutedIt) {
  Begin(kWideWriteLevel - 1);
  const std::string batch = BatchOf({Op("MSET" + Keys(800, " v"))});
  EXPECT_EQ(Lead(batch), "+OK\r\n");
  EXPECT_EQ(Lead(batch, /*refuses=*/true), "+OK\r\n");
}

// Its steps have 100,000 bytes, and list 25,000 bytes of names.
class WideExpiryTest : public ReplicaTest {
 protected:
  WideExpiryTest() : ReplicaTest({.rules = {.limits = {.expiry_step_bytes = 100'000}}}) {}

  // Returns how many keys each step has deleted, until one says that no more are due.
  std::vector<uint64_t> Steps() {
    log_.now_ms += 10;
    std::vector<uint64_t> deleted;
    for (bool more = true; more && deleted.size() < 100;) {
      const uint64_t before = replica_.state().stats().keys;
      log_.Add(EntryKind::kExpireKeys, EncodeExpireKeys({.limit = 512}));
      more = !Apply().empty();
      deleted.push_back(before - replica_.state().stats().keys);
    }
    return deleted;
  }
  void SetLongKeys(std::string_view tag) {
    for (int i = 0; i < 7; ++i) Run(fmt::format("SET {}{:k>10000} v PX 1", tag, i));
  }
};

TEST_F(WideExpiryTest, LongKeysTakeSeveralSteps) {
  log_.RaiseLevel(kWideWriteLevel - 1);
  SetLongKeys("");
  EXPECT_THAT(Steps(), ::testing::ElementsAre(7));
  log_.RaiseLevel(kWideWriteLevel);
  for (const std::string_view tag : {"", "{one-slot}"}) {
    SetLongKeys(tag);
    EXPECT_THAT(Steps(), ::testing::ElementsAre(3, 3, 1)) << tag;
  }
}

TEST_F(WideExpiryTest, TheChunksOfLargeStringsCount) {
  log_.RaiseLevel(kWideWriteLevel);
  for (int i = 0; i < 3; ++i) {
    Run(fmt::format("SETRANGE k{} 4000000 x", i));
    Run(fmt::format("PEXPIRE k{} 1", i));
  }
  EXPECT_THAT(Steps(), ::testing::ElementsAre(2, 1));
}

}  // namespace
}  // namespace kdb::kv
