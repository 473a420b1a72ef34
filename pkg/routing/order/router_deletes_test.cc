// A delete waits for its client's earlier writes, so deletes at several groups take turns.
#include <gmock/gmock.h>

#include <deque>

#include "pkg/routing/router_fixture_test.h"

namespace kdb::routing {
namespace {

using ::testing::AllOf;
using ::testing::ContainsRegex;
using ::testing::Each;
using ::testing::ElementsAre;
using ::testing::EndsWith;
using ::testing::IsEmpty;
using ::testing::SizeIs;
using ::testing::StartsWith;

// It stands in for pkg/rounds, and keeps the ops that it gets.
class RouterDeletes : public RouterFixture, private CrossGroup {
 protected:
  using Lines = std::vector<std::string>;

  void Start(RouterOptions options = {}) {
    router_.reset();
    options.script_texts = &texts_;
    Make(options, links_);
    router_->SetCrossGroup(this);
    router_->SetCatalog(TableOf(1, {{1, 0, 511}, {2, 512, 1023}}));
    ClientHandle second;
    Send("set " + Key(0) + " v", warm_);
    Send("set " + Key(1) + " v", second);
    Settle();
    link(1).Opened(1);
    link(2).Opened(2);
    Settle();
    Execute(1);
    Execute(2);
    TakeReplies();
  }

  // Each key has a slot of its own. Even keys are in group 1, and odd keys in group 2.
  static std::string Key(uint32_t n) {
    const uint32_t slot = n % 2 * 512 + n / 2;
    return KeyIn(slot, slot);
  }
  void SendDeletes(uint32_t first, uint32_t end) {
    for (uint32_t n = first; n < end; ++n) Send("del " + Key(n));
  }
  void SendMulti(const Lines& lines) {
    std::vector<QueuedCommand> commands;
    for (const std::string& line : lines) {
      const Lines words = absl::StrSplit(line, ' ');
      commands.push_back({redis::FindCommand(words[0]), {}});
      for (const std::string& word : words) commands.back().args.Add(word);
    }
    router_->SubmitTransaction(std::move(commands), {}, resp::Version::kResp2, client_,
                               [](const std::string&) {});
  }

  ScriptedLink& link(uint64_t gid) { return *links_.Of(gid); }
  // Returns the commands that the group has got and not answered.
  Lines InLog(uint64_t gid) {
    Settle();
    Lines all;
    for (const std::string& batch : link(gid).writes) {
      for (std::string& command : Commands(batch)) all.push_back(std::move(command));
    }
    return all;
  }
  void Execute(uint64_t gid) {
    for (size_t left = link(gid).writes.size(); left > 0; --left) {
      const size_t ops = Commands(link(gid).writes.front()).size();
      link(gid).Executed(0, std::vector<wire::Result>(ops, TextResult(":1\r\n")));
      link(gid).writes.erase(link(gid).writes.begin());
    }
    Settle();
  }
  Lines InRound() {
    Settle();
    Lines names;
    for (const ShardOp* op : taken_) names.emplace_back(op->command->name);
    return names;
  }

  ScriptTexts texts_;
  std::deque<ShardOp*> taken_;

 private:
  void Take(ShardOp& op) override { taken_.push_back(&op); }
  void Claim(const ShardOp&, uint64_t, std::span<const shard::Slot>) override {}
  void EndClaims(const ShardOp&) override {}
};

TEST_F(RouterDeletes, ADeleteWaitsForEveryKindOfWriteAtAnotherGroup) {
  Start();
  for (const std::string write : {"set ? 1", "rpush ? 1", "ltrim ? 0 1", "expire ? 1", "del ?"}) {
    Send(std::string(write).replace(write.find('?'), 1, Key(0)));
    Send("del " + Key(1));
    EXPECT_THAT(InLog(2), IsEmpty()) << write;
    Execute(1);
    EXPECT_THAT(InLog(2), ElementsAre("del " + Key(1))) << write;
    Execute(2);
  }
}

TEST_F(RouterDeletes, ADeletePassesReadsAndLaterWritesPassIt) {
  Start();
  Send("get " + Key(0));
  Send("del " + Key(1));
  EXPECT_THAT(InLog(2), SizeIs(1));
  link(1).ReadExecuted(0, {TextResult("$-1\r\n")});
  Send("del " + Key(2));
  Send("set " + Key(4) + " 1");
  EXPECT_THAT(InLog(1), ElementsAre("set " + Key(4)));
}

TEST_F(RouterDeletes, AtOneGroupADeleteFollowsTheWriteInItsBatch) {
  Start();
  Send("set " + Key(0) + " 1");
  Send("del " + Key(2));
  Settle();
  ASSERT_THAT(link(1).writes, SizeIs(1));
  const wire::Batch batch = *wire::DecodeBatch(link(1).writes[0]);
  EXPECT_THAT(batch.ops.at(1).follows, ElementsAre(shard::SlotOf(Key(0))));
}

TEST_F(RouterDeletes, TransactionsAndScriptsThatMayDeleteWait) {
  Start();
  Send("set " + Key(0) + " 1");
  SendMulti({"incr " + Key(1), "hdel " + Key(3) + " f"});
  Send("eval redis.call('del',KEYS[1]) 1 " + Key(5));
  Send("eval redis.call('incr',KEYS[1]) 1 " + Key(7));
  EXPECT_THAT(InLog(2), ElementsAre("eval redis.call('incr',KEYS[1])"));
  Execute(1);
  EXPECT_THAT(InLog(2), SizeIs(3));
}

TEST_F(RouterDeletes, ThePartsOfAWideDeleteWaitForEarlierWritesButNotForEachOther) {
  Start();
  Send("set " + Key(0) + " 1");
  std::string line = "del";
  for (const std::string& tag : {Key(2), Key(3)}) {
    for (int n = 0; n < 1001; ++n) line += " {" + tag + "}" + std::to_string(n);
  }
  Send(line);
  EXPECT_THAT(InLog(2), IsEmpty());
  Execute(1);
  ASSERT_THAT(InLog(2), SizeIs(1));
  link(2).Executed(0, {OverOpMemory()});
  link(2).writes.clear();
  for (int step = 0; step < 3; ++step) {
    EXPECT_THAT(InLog(2), SizeIs(1)) << step;
    Execute(2);
  }
}

TEST_F(RouterDeletes, TheSettingEndsTheWait) {
  Start({.ordered_deletes = false});
  Send("set " + Key(0) + " 1");
  SendDeletes(1, 11);
  EXPECT_THAT(InLog(2), SizeIs(5));
  EXPECT_THAT(InRound(), IsEmpty());
}

// In a round, a delete would lock its key for other groups, and inherit its home's full disk.
TEST_F(RouterDeletes, ManyDeletesTakeTurnsAndShareNoRound) {
  Start();
  SendDeletes(0, 100);
  for (uint32_t n = 0; n < 100; ++n) {
    EXPECT_THAT(InLog(1 + n % 2), ElementsAre("del " + Key(n)));
    EXPECT_THAT(InLog(2 - n % 2), IsEmpty());
    Execute(1 + n % 2);
  }
  EXPECT_THAT(InRound(), IsEmpty());
}

TEST_F(RouterDeletes, OnlyACommandThatSpansGroupsGoesToARound) {
  Start();
  Send("del " + Key(0) + " " + Key(2));
  SendMulti({"incr " + Key(1), "srem " + Key(3) + " m"});
  Send("eval redis.call('del',KEYS[1]) 1 " + Key(6));
  Send("hdel " + Key(7) + " f");
  Send("unlink " + Key(4) + " " + Key(5));
  Send("del " + Key(8));
  for (const uint64_t gid : {1, 2, 1, 2}) {
    EXPECT_THAT(InLog(gid), SizeIs(1));
    Execute(gid);
  }
  EXPECT_THAT(InRound(), ElementsAre("unlink"));
}

TEST_F(RouterDeletes, ALongPipelineOutlastsTheDeadlineWhileItAdvances) {
  Start({.deadline = 1000 * kMs});
  SendDeletes(0, 300);
  for (uint32_t n = 0; n < 300; ++n) {
    RunFor(20 * kMs);
    Execute(1 + n % 2);
  }
  EXPECT_THAT(TakeReplies(), AllOf(SizeIs(300), Each(EndsWith(": :1"))));
}

TEST_F(RouterDeletes, ALongPipelineGoesOnAfterItsClientHasLeft) {
  Start({.deadline = 1000 * kMs});
  SendDeletes(0, 300);
  router_->Forget(client_);
  for (uint32_t n = 0; n < 300; ++n) {
    RunFor(20 * kMs);
    Execute(1 + n % 2);
  }
  EXPECT_EQ(RouterMetrics(metrics_).timeouts.Value(), 0);
}

TEST_F(RouterDeletes, ALongPipelineTimesOutOneDeadlineAfterItsLastAdvance) {
  Start({.deadline = 1000 * kMs});
  SendDeletes(0, 300);
  for (uint32_t n = 0; n <= 100; ++n) {
    RunFor(20 * kMs);
    Execute(1 + n % 2);
  }
  ASSERT_THAT(TakeReplies(), SizeIs(101));
  for (int later = 0; later < 9; ++later) {
    RunFor(100 * kMs);
    Send("set " + Key(400) + " 1");
    Settle();
    Execute(1);
  }
  ASSERT_THAT(TakeReplies(), AllOf(SizeIs(9), Each(StartsWith("set"))));
  RunFor(100 * kMs);
  EXPECT_THAT(TakeReplies(), AllOf(SizeIs(199), Each(ContainsRegex(": -(TIMEOUT|UNKNOWN) "))));
}

TEST_F(RouterDeletes, AShortPipelineKeepsItsDeadline) {
  Start({.deadline = 1000 * kMs});
  SendDeletes(0, kLongPipelineOps - 1);
  RunFor(900 * kMs);
  Execute(1);
  RunFor(110 * kMs);
  EXPECT_THAT(TakeReplies(), SizeIs(kLongPipelineOps - 1));
}

}  // namespace
}  // namespace kdb::routing
