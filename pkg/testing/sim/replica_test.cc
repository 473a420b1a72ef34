// server::KvReplica alone in its group: what it answers when the disk is full, and while it
// replays.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdio>

#include "pkg/base/check.h"
#include "pkg/testing/sim/cluster.h"
#include "pkg/testing/sim/replica_calls_test.h"
#include "pkg/wire/batch.h"

namespace kdb::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;
using wire::BatchCode;

Scenario OneServer() {
  Scenario scenario;
  scenario.seed = 2;  // the power failure costs the engine some of its state
  scenario.metas = 1;
  scenario.servers = 1;
  scenario.proxies = 0;
  scenario.replica.raft.wal.segment_bytes = 1 << 16;
  scenario.replica.raft.disk.warn_percent = 50;
  return scenario;
}

class ReplicaTest : public ::testing::Test {
 protected:
  ReplicaTest() : world_(OneServer(), false), cluster_(world_) {
    KDB_CHECK(cluster_.Boot());
    auto opened = Await<absl::StatusOr<kv::OpenedSession>>(
        world_.loop, [&](auto done) { replica().OpenSession(std::move(done)); });
    session_ = opened->session;
  }
  ~ReplicaTest() override { EXPECT_TRUE(world_.problems.empty()); }

  SimServer& server() { return *cluster_.shard().servers().front(); }
  server::KvReplica& replica() { return server().kv()->replica(); }

  // The code, and the reply when it was executed.
  std::pair<BatchCode, std::string> Decoded(const absl::StatusOr<Payload>& answer) {
    KDB_CHECK(answer.ok());
    auto reply = wire::DecodeBatchReply(answer->view());
    KDB_CHECK(reply.ok());
    return {reply->code, reply->results.empty() ? "" : std::string(reply->results[0].reply)};
  }
  std::pair<BatchCode, std::string> Write(wire::CommandArgs args) {
    const std::string batch = Encoded({.session = session_, .seq = ++seq_}, std::move(args));
    return Decoded(Await<absl::StatusOr<Payload>>(
        world_.loop, [&](auto done) { replica().Write(batch, std::move(done)); }));
  }
  std::pair<BatchCode, std::string> Read(wire::CommandArgs args) {
    return Decoded(Await<absl::StatusOr<Payload>>(world_.loop, [&](auto done) {
      replica().Read(Encoded({}, std::move(args)), 1, std::move(done));
    }));
  }

  World world_;
  Cluster cluster_;
  uint64_t session_ = 0;
  uint64_t seq_ = 0;
};

TEST_F(ReplicaTest, AnExpiredKeyDoesNotHoldUpReadsOfAFullDisk) {
  ASSERT_EQ(Write({"SET", "k", "v", "PX", "5000"}).first, BatchCode::kExecuted);
  server().machine().disk.SetCapacity(1 << 20);
  world_.loop.RunFor(seconds(6));
  // Log time stands still: by it the key is there.
  EXPECT_EQ(Write({"SET", "n", "1"}).first, BatchCode::kDiskFull);
  --seq_;
  EXPECT_EQ(Read({"GET", "k"}), std::pair(BatchCode::kExecuted, std::string("$1\r\nv\r\n")));
  EXPECT_EQ(Read({"PTTL", "k"}), std::pair(BatchCode::kExecuted, std::string(":0\r\n")));
  EXPECT_EQ(Read({"GET", "other"}), std::pair(BatchCode::kExecuted, std::string("$-1\r\n")));

  server().machine().disk.SetCapacity(1 << 30);
  world_.loop.RunFor(seconds(2));
  EXPECT_EQ(Read({"GET", "k"}), std::pair(BatchCode::kExecuted, std::string("$-1\r\n")));
  // It never comes back.
  server().machine().disk.SetCapacity(1 << 20);
  world_.loop.RunFor(seconds(6));
  EXPECT_EQ(Read({"GET", "k"}), std::pair(BatchCode::kExecuted, std::string("$-1\r\n")));
}

TEST_F(ReplicaTest, AFullDiskEndsTheTriesOfScripts) {
  const wire::CommandArgs eval = {"EVAL", "return 1", "0"};
  world_.loop.RunFor(seconds(2));
  ASSERT_EQ(Write(eval).second, ":1\r\n");
  EXPECT_EQ(Read(eval).second, ":1\r\n");
  server().machine().disk.SetCapacity(1 << 20);
  world_.loop.RunFor(seconds(6));
  EXPECT_EQ(Read(eval), std::pair(BatchCode::kExecuted, std::string()));
}

TEST_F(ReplicaTest, KeysThatExpireTogetherGoTogether) {
  constexpr int kKeys = 5000;
  const int64_t due_ms = server().machine().clock.WallMillis() + 60'000;
  for (int i = 0; i < kKeys; ++i) {
    ASSERT_EQ(Write({"SET", fmt::format("key{}", i), "v", "PXAT", std::to_string(due_ms)}).first,
              BatchCode::kExecuted);
  }
  const auto left = milliseconds(due_ms - server().machine().clock.WallMillis());
  world_.loop.RunFor(left - milliseconds(10));
  EXPECT_EQ(replica().ShardStats().keys, kKeys);
  world_.loop.RunFor(milliseconds(10) + ReplicaDefaults().expiry.keys_every + milliseconds(100));
  EXPECT_EQ(replica().ShardStats().keys, 0);
}

// By the time that one is hidden for good, others have expired.
TEST_F(ReplicaTest, AReadOfManyKeysEndsWhileTheyExpire) {
  const int64_t due_ms = server().machine().clock.WallMillis() + 60'000;
  for (int i = 0; i < 1000; ++i) {
    const std::string at = std::to_string(due_ms + i);
    ASSERT_EQ(Write({"SET", fmt::format("key{}", i), "v", "PXAT", at}).first, BatchCode::kExecuted);
  }
  world_.loop.RunFor(milliseconds(due_ms + 100 - server().machine().clock.WallMillis()));
  const auto begin = world_.loop.Now();
  EXPECT_THAT(Read({"KEYS", "*"}).second, AllOf(HasSubstr("key999"), Not(HasSubstr("key99\r"))));
  EXPECT_LT(world_.loop.Now() - begin, milliseconds(100));
}

TEST_F(ReplicaTest, NoStateIsHashedWhileTheDiskFillsUp) {
  SimMachine& machine = server().machine();
  auto checks = [&] { return machine.metrics.AddCounter("kdb_hash_checks_total", "").Value(); };
  ASSERT_TRUE(WriteFileDurably(machine.disk.files(), "/other", std::string(24 << 20, 'x')).ok());
  machine.disk.SetCapacity(44 << 20);
  world_.loop.RunFor(seconds(3));
  const double before = checks();
  world_.loop.RunFor(seconds(10));
  EXPECT_EQ(checks(), before);
  machine.disk.SetCapacity(1 << 30);
  world_.loop.RunFor(seconds(10));
  EXPECT_GT(checks(), before);
}

TEST_F(ReplicaTest, ReplayTellsHowFarItIs) {
  for (int i = 0; i < 20; ++i) ASSERT_EQ(Write({"INCR", "n"}).first, BatchCode::kExecuted);
  EXPECT_TRUE(replica().Started().ok());
  world_.loop.RunFor(seconds(1));  // a mark, and the commit index with it
  const raft::Index applied = replica().RaftStatus().applied;
  server().Stop(End::kPowerOff);
  server().Start();
  absl::Status status = replica().Started();
  EXPECT_TRUE(absl::IsUnavailable(status)) << status;
  unsigned done = 0, all = 0;
  ASSERT_EQ(std::sscanf(std::string(status.message()).c_str(),
                        "the log is being replayed: applied %u of %u", &done, &all),
            2)
      << status;
  EXPECT_LT(done, all);
  EXPECT_GE(all, applied);
  EXPECT_TRUE(world_.loop.RunUntil([&] { return replica().Started().ok(); }, seconds(5)));
}

}  // namespace
}  // namespace kdb::sim
