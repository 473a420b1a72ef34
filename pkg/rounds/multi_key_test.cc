// MSET, DEL, MGET and EXISTS with keys in several groups, and bursts of scripts.
#include "pkg/rounds/cluster_fixture_test.h"
#include "pkg/routing/scripts/bursts.h"

namespace kdb::rounds {
namespace {

class MultiKeyTest : public RoundsTest {
 protected:
  MultiKeyTest() { WarmUp(); }

  // Both count from the last call.
  double NewRounds() {
    const double before = std::exchange(rounds_, proxy_->rounds.committed.Value());
    return rounds_ - before;
  }
  uint64_t NewEntries() {
    loop_.RunFor(10 * kHop);
    const uint64_t before =
        std::exchange(entries_, group(1).entries + group(2).entries + group(3).entries);
    return entries_ - before;
  }
  // Sends scripts that alternate between two groups, and returns the last reply.
  std::string Alternate(const std::string& script, size_t calls) {
    routing::ClientHandle client;
    const std::string* last = nullptr;
    for (size_t i = 0; i < calls; ++i) last = &Send({"EVAL", script, "1", i % 2 ? a_ : b_}, client);
    return last == nullptr ? "" : Await(*last);
  }

  // The command has `count` keys in the slot of each of `tags`. MSET sets them to 1.
  static Words Wide(const std::string& name, const Words& tags, int count) {
    Words words{name};
    for (const std::string& tag : tags) {
      for (int i = 0; i < count; ++i) {
        words.push_back("{" + tag + "}" + std::to_string(i));
        if (name == "MSET") words.emplace_back("1");
      }
    }
    return words;
  }

  double rounds_ = 1;
  uint64_t entries_ = 0;
};

TEST_F(MultiKeyTest, AnMsetWithAGroupThatIsDownWritesNothing) {
  group(2).down = true;
  EXPECT_THAT(Call({"MSET", a_, "1", b_, "1", c_, "1"}),
              ::testing::ContainsRegex("^-TIMEOUT .* one had no leader"));
  EXPECT_EQ(Call({"EXISTS", a_, c_}), ":0");
}

TEST_F(MultiKeyTest, ACalmReadNeedsNoLog) {
  Call({"MSET", a_, "1", c_, "3"});
  NewEntries();
  EXPECT_EQ(Call({"MGET", c_, b_, a_, c_}), "*4 $1 3 $-1 $1 1 $1 3");
  EXPECT_EQ(Call({"EXISTS", a_, b_, c_, a_}), ":3");
  EXPECT_EQ(NewEntries(), 0);
}

TEST_F(MultiKeyTest, AReadWhoseKeysKeepChangingEndsInARound) {
  const std::string& read = Send({"MGET", b_, a_});
  for (int i = 0; i < 100 && read.empty(); ++i) {
    loop_.RunFor(std::chrono::microseconds(kHop) / 4);
    Send({"INCR", a_});
  }
  EXPECT_THAT(read, ::testing::StartsWith("*2 $-1 $"));
  EXPECT_EQ(NewRounds(), 1);
}

TEST_F(MultiKeyTest, ReadsOfOneClientOverlapAndItsWritesWait) {
  routing::ClientHandle client;
  const auto began = loop_.Now();
  for (int i = 0; i < 20; ++i) Send({"MGET", a_, b_}, client);
  const std::string& last = Send({"MGET", a_, b_}, client);
  Send({"SET", a_, "later"}, client);
  EXPECT_EQ(Await(last), "*2 $-1 $-1");
  EXPECT_LE(loop_.Now() - began, 3 * kHop);
}

TEST_F(MultiKeyTest, AReadNamesTheGroupThatIsDown) {
  group(2).down = true;
  EXPECT_THAT(Call({"MGET", a_, b_}), ::testing::StartsWith("-TIMEOUT no leader for slot"));
}

TEST_F(MultiKeyTest, TheReadOfAClientThatLeftEndsAtOnce) {
  routing::ClientHandle client;
  const std::string& read = Send({"MGET", a_, b_}, client);
  proxy_->router.Forget(client);
  ExpectNothingOpen();
  EXPECT_EQ(read, "");
}

TEST_F(MultiKeyTest, OverAThousandKeysAreCut) {
  Words words{"DEL"};
  for (int i = 0; i < 1000; ++i) words.push_back("k" + std::to_string(i));
  EXPECT_EQ(Call(words), ":0");
  EXPECT_EQ(NewRounds(), 1);
  words.emplace_back("one more");
  EXPECT_EQ(Call(words), ":0");
  EXPECT_EQ(NewRounds(), 0);
}

TEST_F(MultiKeyTest, AWideWriteIsOneEntryInEachGroup) {
  for (const std::string name : {"DEL", "UNLINK"}) {
    NewEntries();
    EXPECT_EQ(Call(Wide("MSET", {a_, b_}, 3000)), "+OK");
    EXPECT_EQ(NewEntries(), 2);
    EXPECT_EQ(Call(Wide(name, {a_}, 3000)), ":3000");
    EXPECT_EQ(NewEntries(), 1);
  }
}

TEST_F(MultiKeyTest, AWriteBeyondOpMemoryTakesStepsBeforeLaterCommands) {
  group(1).stamp = kv::BatchStamp{.max_op_bytes = 256 << 10};
  routing::ClientHandle client;
  NewEntries();
  const std::string& set = Send(Wide("MSET", {a_, b_}, 2000), client);
  EXPECT_EQ(Await(Send({"INCR", "{" + a_ + "}1999"}, client)), ":2");
  EXPECT_EQ(set, "+OK");
  const std::string& deleted = Send(Wide("DEL", {a_, b_}, 2000), client);
  EXPECT_EQ(Await(Send({"INCR", "{" + a_ + "}1999"}, client)), ":1");
  EXPECT_EQ(deleted, ":4000");
  // Each command has a refusal and four steps in group 1, and one entry in group 2.
  EXPECT_EQ(NewEntries(), 2 * (1 + 4 + 1));
}

TEST_F(MultiKeyTest, AWideWriteStaysOutOfABurstOfScripts) {
  group(1).stamp = group(2).stamp = kv::BatchStamp{.max_op_bytes = 256 << 10};
  routing::ClientHandle client;
  for (size_t i = 0; i < 2 * routing::kChangesOfBurst; ++i) {
    Send({"EVAL", "return redis.call('incr', KEYS[1] .. '')", "1", i % 2 ? a_ : b_}, client);
  }
  EXPECT_EQ(Await(Send(Wide("MSET", {a_}, 2000), client)), "+OK");
  EXPECT_EQ(NewRounds(), 1);
}

// In a round, the write would share the other group's full disk or death.
TEST_F(MultiKeyTest, APlainWriteAmongScriptsJoinsNoRound) {
  routing::ClientHandle client;
  for (size_t i = 0; i < 2 * routing::kChangesOfBurst; ++i) {
    Send({"EVAL", "return redis.call('incr', KEYS[1] .. '')", "1", i % 2 ? a_ : b_}, client);
  }
  bool ran_in_round = false;
  for (auto& [gid, each] : groups_) {
    each.answers = [&ran_in_round](std::string_view batch) {
      ran_in_round |=
          batch.find(wire::kRunCommand) != batch.npos && batch.find("job") != batch.npos;
      return true;
    };
  }
  EXPECT_EQ(Await(Send({"RPUSH", KeyAt(1, 1), "job"}, client)), ":1");
  EXPECT_EQ(NewRounds(), 1);
  EXPECT_FALSE(ran_in_round);
}

TEST_F(MultiKeyTest, PairsOfDataAndPushTakeTwoWaves) {
  routing::ClientHandle client;
  NewEntries();
  for (int i = 0; i < 100; ++i) {
    Send({"SET", i % 2 == 0 ? a_ : KeyAt(2, 1), "data"}, client);
    Send({"RPUSH", b_, "job"}, client);
  }
  EXPECT_EQ(NewEntries(), 3);
  EXPECT_EQ(Call({"LLEN", b_}), ":100");
}

TEST_F(MultiKeyTest, ProvenScriptsOverlap) {
  NewEntries();
  EXPECT_EQ(Alternate("return redis.call('incr', KEYS[1])", 8), ":4");
  EXPECT_EQ(NewEntries(), 2);
}

TEST_F(MultiKeyTest, OnlyABurstOfOtherScriptsSharesARound) {
  const std::string script = "return redis.call('incr', KEYS[1] .. '')";
  Alternate(script, routing::kChangesOfBurst);
  EXPECT_EQ(NewRounds(), 0);
  Call({"DEL", a_});
  group(3).down = true;
  EXPECT_EQ(Alternate(script, 50), ":25");
  EXPECT_EQ(NewRounds(), 1);
}

TEST_F(MultiKeyTest, ScriptsThatMissNeedALongerBurst) {
  const std::string script = "return redis.call('incr', '{' .. KEYS[1] .. '}')";
  Alternate(script, 20);
  EXPECT_EQ(NewRounds(), 1);
  EXPECT_EQ(Alternate(script, 20), ":20");
  EXPECT_EQ(NewRounds(), 0);
}

}  // namespace
}  // namespace kdb::rounds
