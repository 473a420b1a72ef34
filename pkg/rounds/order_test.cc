// The order of one client's commands around rounds, and turns between clients.
#include <functional>

#include "pkg/rounds/cluster_fixture_test.h"

namespace kdb::rounds {
namespace {

constexpr char kReadsArgument[] = "return redis.call('get', ARGV[1])";

TEST_F(RoundsTest, APipelineKeepsItsOrderOnEachSlot) {
  routing::ClientHandle client;
  Send({"SET", a_, "1"}, client);
  Send({"RENAME", a_, b_}, client);
  Send({"APPEND", b_, "2"}, client);
  Send({"RENAME", b_, c_}, client);
  Send({"RENAME", c_, a_}, client);
  const std::string& value = Send({"GET", a_}, client);
  Send({"SET", a_, "later"}, client);
  EXPECT_EQ(Await(value), "$2 12");
  ExpectNothingOpen();
}

TEST_F(RoundsTest, ACommandOnAnotherSlotDoesNotWaitForARound) {
  WarmUp();
  routing::ClientHandle client;
  const std::string& across = Send({"MSETNX", a_, "1", b_, "1"}, client);
  EXPECT_EQ(Await(Send({"INCR", KeyAt(1, 1)}, client)), ":1");
  EXPECT_EQ(across, "");
}

TEST_F(RoundsTest, AScriptIsABarrier) {
  WarmUp();
  routing::ClientHandle client;
  Send({"SET", b_, "before"}, client);
  const std::string& seen = Send({"EVAL", kReadsArgument, "1", a_, b_}, client);
  Send({"SET", b_, "after"}, client);
  EXPECT_EQ(Await(seen), "$6 before");
}

TEST_F(RoundsTest, NothingOvertakesAScriptThatStraysForTheFirstTime) {
  for (const std::string& key : {b_, c_}) {  // at a lender, and at the home
    const std::string script = std::string(kReadsArgument) + " --" + key;
    for (int i = 0; i < 200; ++i) Call({"EVAL", script, "1", a_, a_});
    routing::ClientHandle client;
    const std::string& seen = Send({"EVAL", script, "1", a_, key}, client);
    Send({"SET", key, "after"}, client);
    Send({"EVAL", "return redis.call('append', ARGV[1], '!')", "1", KeyAt(2, 1), key}, client);
    EXPECT_EQ(Await(Send({"GET", key}, client)), "$6 after!");
    EXPECT_EQ(seen, "$-1");
  }
}

// The script names the slot that it follows, so both fit into one log entry.
TEST_F(RoundsTest, AScriptFollowsEarlierCommandsAtItsGroup) {
  WarmUp();
  const uint64_t before = group(1).entries;
  std::vector<shard::Slot> followed;
  group(1).answers = [&followed](std::string_view bytes) {
    const wire::Batch batch = wire::DecodeBatch(bytes).value();
    followed.assign(batch.ops.back().follows.begin(), batch.ops.back().follows.end());
    return true;
  };
  routing::ClientHandle client;
  Send({"SET", KeyAt(1, 1), "first"}, client);
  const std::string& seen = Send({"EVAL", kReadsArgument, "1", a_, KeyAt(1, 1)}, client);
  EXPECT_EQ(Await(seen), "$5 first");
  EXPECT_EQ(group(1).entries - before, 1);
  EXPECT_THAT(followed, ::testing::ElementsAre(shard::SlotOf(KeyAt(1, 1))));
}

TEST_F(RoundsTest, OneStrayCallIsSoonForgotten) {
  Call({"EVAL", kReadsArgument, "1", a_, b_});
  for (int i = 0; i < 20; ++i) Call({"EVAL", kReadsArgument, "1", a_, a_});
  EXPECT_EQ(proxy_->rounds.committed.Value(), 2);
}

TEST_F(RoundsTest, AScriptThatHasStrayedGoesStraightToRounds) {
  Call({"EVAL", kReadsArgument, "1", a_, b_});
  loop_.RunFor(10 * kHop);
  const uint64_t before = group(1).entries;
  Call({"EVAL", kReadsArgument, "1", a_, b_});
  EXPECT_EQ(group(1).entries - before, 2) << "a lend and a return";
  const double rounds = proxy_->rounds.committed.Value();
  Call({"EVAL", kReadsArgument, "1", b_, b_});
  EXPECT_EQ(proxy_->rounds.committed.Value(), rounds) << "another slot may have a tag";
}

// Each of two clients sends its next transaction while the other's is under way.
TEST_F(RoundsTest, NobodyStarvesBesideRoundsOnAHotSlot) {
  Proxy other(*this, 2);
  std::array<const std::string*, 2> busy = {};
  auto served = [&](const std::string& reply) {
    for (int ms = 0; ms < 100 && reply.empty(); ++ms) {
      for (size_t i = 0; i < busy.size(); ++i) {
        if (busy[i] != nullptr && busy[i]->empty()) continue;
        if (i == 0 || busy[0]->empty()) busy[i] = &SendTransaction({{"INCR", a_}, {"INCR", b_}});
        break;
      }
      loop_.RunFor(kHop);
    }
    return !reply.empty() && !reply.starts_with('-');
  };
  served({});
  EXPECT_TRUE(served(Send({"INCR", a_}, clients_.emplace_back(), &other)));
  EXPECT_TRUE(served(Send({"GET", a_}, clients_.emplace_back(), &other)));
  EXPECT_TRUE(served(Send({"FLUSHALL"}, clients_.emplace_back(), &other)));
  EXPECT_TRUE(
      served(SendTransaction({{"INCR", a_}, {"INCR", c_}}, clients_.emplace_back(), &other)));
  EXPECT_GT(proxy_->rounds.committed.Value(), 10);
}

TEST(StuckLocksTest, ALockIsStuckUntilARoundGetsIt) {
  routing::ShardOp op;
  op.command = redis::FindCommand("get");
  op.args.Assign(std::vector<std::string_view>{"get", "k"});
  op.AddSlot(shard::SlotOf("k"));
  const Member member(op);
  const Refused slot{.slots = op.slots, .keys = {}}, key{.slots = {}, .keys = member.keys.ids()};
  StuckLocks stuck;
  stuck.Add(slot, {});
  EXPECT_TRUE(stuck.Rests(member, Locking::kSlots, kHop));
  EXPECT_FALSE(stuck.Rests(member, Locking::kKeysAtOnce, kHop));
  EXPECT_FALSE(stuck.Rests(member, Locking::kSlots, StuckLocks::kRest));
  EXPECT_TRUE(stuck.HasAny(slot, StuckLocks::kRest));
  stuck.Remove(member.slots);
  EXPECT_FALSE(stuck.HasAny(slot, StuckLocks::kRest));

  stuck.Add(key, {});
  EXPECT_TRUE(stuck.Rests(member, Locking::kKeysInOrder, kHop));
  stuck.Remove(member.keys);
  EXPECT_FALSE(stuck.HasAny(key, kHop));
}

TEST_F(RoundsTest, ProxiesTakeTurnsWithoutADeadlock) {
  Proxy other(*this, 2);
  std::vector<std::string*> replies;
  for (int i = 0; i < 40; ++i) {
    replies.push_back(&SendTransaction({{"INCR", c_}, {"INCR", a_}, {"INCR", b_}}));
    replies.push_back(&Send(
        {"EVAL", "redis.call('incr', KEYS[1]) return redis.call('incr', ARGV[1])", "1", b_, a_},
        clients_.emplace_back(), &other));
    loop_.RunFor(kHop);
  }
  for (const std::string* reply : replies)
    EXPECT_THAT(Await(*reply), ::testing::ContainsRegex("^[*:]"));
  EXPECT_EQ(Call({"MGET", a_, b_, c_}), "*3 $2 80 $2 80 $2 40");
  EXPECT_LT(loop_.Now(), std::chrono::seconds(1)) << "no deadline had to pass";
}

}  // namespace
}  // namespace kdb::rounds
