// Strings in chunks (pkg/exec/keyspace/string_chunks.h) as replicas keep them: through an upgrade,
// crashes, and transactions that are taken back.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/exec/keyspace/encoding.h"
#include "pkg/kv/replica_fixture_test.h"

namespace kdb::kv {
namespace {

constexpr ShardOptions kOptions = {
    .rules = {.limits = {.max_reply_bytes = 1000, .max_head_value_bytes = 20, .chunk_bytes = 16},
              .max_batch_written_bytes = 2000}};

class LargeStringTest : public ReplicaTest {
 protected:
  LargeStringTest() : ReplicaTest(kOptions) {}

  size_t Chunks() {
    size_t chunks = 0;
    std::string end;
    exec::SlotPrefix(shard::kSlots, &end);
    const auto it = replica_.engine().NewIterator("", end);
    for (it->SeekToFirst(); it->Valid(); it->Next()) {
      chunks += static_cast<exec::RecordKind>(it->key()[2]) == exec::RecordKind::kElement ? 1 : 0;
    }
    return chunks;
  }
  std::string Exec(const std::vector<std::string_view>& lines) {
    Send({.session = session_, .seq = ++seq_, .ack_below = seq_}, {TransactionOp(lines)});
    return std::string(reply_.results[0].reply);
  }
};

TEST_F(LargeStringTest, AnUpgradeFindsThoseOfTheOldForm) {
  Run("SETRANGE a 40 x");
  Run("SETRANGE b 40 x");
  log_.RaiseLevel(1);
  Run("APPEND a y");
  EXPECT_EQ(Chunks(), 0u);
  log_.RaiseLevel(2);
  EXPECT_EQ(Run("GETRANGE a 40 -1"), "$2\r\nxy\r\n");
  EXPECT_EQ(Chunks(), 0u);
  Run("APPEND a z");
  EXPECT_EQ(Chunks(), 3u);
  replica_.Reopen();
  EXPECT_EQ(Read("GETRANGE a 40 -1"), "$3\r\nxyz\r\n");
  EXPECT_EQ(Read("GETRANGE b 40 -1"), "$1\r\nx\r\n");
  EXPECT_EQ(Run("DEL a b"), ":2\r\n");
  EXPECT_EQ(Chunks(), 0u);
}

// Whoever reads on the raft role leaves them to others, but for their heads and small parts.
TEST_F(LargeStringTest, ALongReadIsNotQuick) {
  Run("SET small v");
  log_.RaiseLevel();
  Run("SETRANGE a 100000 x");
  const auto needs_disk = [this](std::string_view line) {
    return replica_.state()
        .Read(EncodedBatch({}, {CommandOp(line)}), 1, [this] { return log_.now_ms; },
              {.on_miss = OnMiss::kGiveUp, .quick = true})
        ->needs_disk;
  };
  EXPECT_TRUE(needs_disk("GET a"));
  EXPECT_FALSE(needs_disk("GET small"));
  EXPECT_FALSE(needs_disk("STRLEN a"));
  EXPECT_FALSE(needs_disk("GETBIT a 800000"));
}

TEST_F(LargeStringTest, ATransactionThatIsTakenBackLeavesNoChunks) {
  Run("SETRANGE a 40 x");
  log_.RaiseLevel();
  Run("SETRANGE b 40 x");
  const std::string values = Read("MGET a b c");
  const uint64_t rev = replica_.state().stats().rev;
  for (std::string_view first : {"APPEND a y", "SETRANGE b 70 y", "DEL b", "SET b v", "FLUSHALL"}) {
    EXPECT_THAT(Exec({first, "SETRANGE c 1500 x", "SETRANGE c 1600 x", "GET c", "DEL c"}),
                ::testing::HasSubstr("was not executed"));
    EXPECT_EQ(Read("MGET a b c"), values) << first;
    EXPECT_EQ(Chunks(), 3u) << first;
    EXPECT_EQ(replica_.state().stats().rev, rev) << first;
  }
}

TEST_F(LargeStringTest, ReplicasAgree) {
  constexpr std::string_view kLines[] = {"SET a 1",
                                         "SETRANGE a 90 x",
                                         "APPEND a 0123456789",
                                         "APPEND b 0123456789012345678",
                                         "SETRANGE b 30 yy",
                                         "COPY a b",
                                         "RENAME b a",
                                         "SETBIT a 700 1",
                                         "PEXPIRE a 40",
                                         "PERSIST a",
                                         "DEL b",
                                         "BITFIELD b SET u32 90 7",
                                         "GETDEL a",
                                         "GETSET b 1",
                                         "SETRANGE a 1800 x",
                                         "FLUSHALL"};
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    SCOPED_TRACE(fmt::format("seed {}", seed));
    Random random(seed);
    LogBuilder log;
    log.OwnAll();
    const uint64_t session = log.Add(EntryKind::kOpenSession);
    for (uint64_t seq = 1; seq <= 300; ++seq) {
      if (seq == 100 || seq == 200) log.RaiseLevel(static_cast<uint32_t>(seq / 100));
      log.now_ms += static_cast<int64_t>(random.Uniform(20));
      if (random.OneIn(20)) {
        log.Add(EntryKind::kExpireKeys, EncodeExpireKeys({.limit = 1}));
      }
      std::vector<std::string_view> lines;
      for (uint64_t n = random.Uniform(6); n > 0; --n) {
        lines.push_back(kLines[random.Uniform(std::size(kLines))]);
      }
      log.Batch({.session = session, .seq = seq, .ack_below = seq}, {TransactionOp(lines)});
      log.Add(EntryKind::kTick);
    }
    Replica steady(kOptions), crashing(kOptions);
    steady.CatchUp(log.log());
    for (size_t part = 50; part < log.log().size(); part += 50) {
      crashing.CatchUp({log.log().begin(), log.log().begin() + static_cast<ptrdiff_t>(part)}, 7);
      if (random.OneIn(2)) {
        ASSERT_TRUE(crashing.state().Flush().ok());
      }
      crashing.Crash(random);
    }
    crashing.CatchUp(log.log(), 5);
    EXPECT_EQ(crashing.Digest(), steady.Digest());
  }
}

}  // namespace
}  // namespace kdb::kv
