#include "pkg/routing/cross_slot_tally.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gmock/gmock.h>

#include "pkg/redis/table/internal_commands.h"
#include "pkg/routing/router_fixture_test.h"

namespace kdb::routing {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

std::vector<std::string> TallyLines(const CrossSlotTally& tally) {
  std::vector<std::string> lines;
  for (const CrossSlotTally::Row& row : tally.rows()) {
    const char* kind = row.atomic ? "atomic" : "split";
    lines.push_back(fmt::format("{} {} {} [{}]", row.command, row.needs_one_group ? "fails" : kind,
                                row.count, fmt::join(row.examples, " ")));
  }
  return lines;
}

std::vector<std::string> PatternLines(const CrossSlotTally& tally) {
  std::vector<std::string> lines;
  for (const CrossSlotTally::Pattern& pattern : tally.patterns()) {
    lines.push_back(fmt::format("{} {} [{}]", pattern.command, pattern.count,
                                fmt::join(pattern.prefixes, " ")));
  }
  return lines;
}

void CountRoundOf(const std::vector<std::string_view>& args, CrossSlotTally& tally) {
  ShardOp op;
  ASSERT_TRUE(redis::Resolve(args, &op.command).ok());
  for (std::string_view arg : args) op.args.Add(arg);
  tally.CountRound(op);
}

TEST(KeyPrefixTest, IsNeverTheWholeKey) {
  EXPECT_EQ(KeyPrefix("session:4711:token"), "session:");
  EXPECT_EQ(KeyPrefix(":1:views"), ":1:");
  EXPECT_EQ(KeyPrefix("0123456789abcdef0123456789:x"), "0123");
  EXPECT_EQ(KeyPrefix("jobs:"), "jo");
  EXPECT_EQ(KeyPrefix("a"), "");
  EXPECT_EQ(KeyPrefix(""), "");
}

TEST(CrossSlotTallyTest, AddsCountsAndKeepsFewExamples) {
  CrossSlotTally sum, more;
  for (const char* key : {"a:1", "a:2", "b:1"}) sum.Count("mset", false).Sample(key);
  for (const char* key : {"b:2", "c:1", "d:1", "e:1"}) more.Count("mset", false).Sample(key);
  more.Count("exec", true);
  sum.Add(more);
  EXPECT_THAT(TallyLines(sum), ElementsAre("mset split 7 [a: b: c: d:]", "exec atomic 1 []"));
}

TEST(CrossSlotTallyTest, RoundsCountByCommandAndPrefixesInAnyOrder) {
  CrossSlotTally sum, more;
  CountRoundOf({"rename", "new:1", "cart:1"}, sum);
  CountRoundOf({"rename", "cart:2", "new:2"}, more);
  CountRoundOf({"sinter", "e:1", "d:1", "d:2", "c:1", "b:1", "a:1"}, more);
  sum.Add(more);
  EXPECT_THAT(PatternLines(sum), ElementsAre("rename 2 [cart: new:]", "sinter 1 [b: c: d: e:]"));
  EXPECT_EQ(sum.round_commands(), 3u);
}

TEST(CrossSlotTallyTest, AFrequentPatternGetsAPlaceAmongManyRareOnes) {
  CrossSlotTally tally;
  for (int i = 0; i < 2000; ++i) {
    CountRoundOf({"rename", fmt::format("{}:a", i), "to:1"}, tally);
    if (i >= 1000 && i % 10 == 0) CountRoundOf({"rpoplpush", "queue:1", "busy:1"}, tally);
  }
  EXPECT_EQ(tally.patterns().size(), CrossSlotTally::kMaxPatterns);
  EXPECT_THAT(PatternLines(tally), ::testing::Contains("rpoplpush 100 [busy: queue:]"));
}

class RouterCrossSlots : public RouterFixture {
 protected:
  void Exec(const std::vector<std::vector<std::string_view>>& commands) {
    std::vector<QueuedCommand> queued;
    for (const std::vector<std::string_view>& args : commands) {
      QueuedCommand& command = queued.emplace_back();
      ASSERT_TRUE(redis::Resolve(args, &command.command).ok());
      for (std::string_view arg : args) command.args.Add(arg);
    }
    router_->SubmitTransaction(std::move(queued), {}, resp::Version::kResp2, client_,
                               [](const std::string&) {});
  }
  // Returns the rows that count a pipeline of a new connection.
  std::vector<std::string> RowsOfPipeline(std::initializer_list<std::string_view> commands) {
    ClientHandle client;
    for (const std::string_view command : commands) Send(command, client);
    CrossSlotTally sum;
    sum.Add(router_->TakeCrossSlots());
    std::vector<std::string> lines;
    for (const CrossSlotTally::Row& row : sum.PipelineRows()) {
      lines.push_back(
          fmt::format("{} {} [{}]", row.command, row.count, fmt::join(row.examples, " ")));
    }
    return lines;
  }
};

TEST_F(RouterCrossSlots, PipelinesThatCouldOverlapAreCountedByKind) {
  Ready();
  EXPECT_THAT(RowsOfPipeline({"set data:1 x", "set ready:1 x", "incr data:2"}),
              ElementsAre("pipeline: write, write 2 [data: ready:]"));
  EXPECT_THAT(RowsOfPipeline({"set lock:1 me nx", "get data:1", "del lock:1"}),
              ElementsAre("pipeline: read, write 1 [data: lock:]",
                          "pipeline: write, read 1 [lock: data:]"));
  EXPECT_THAT(RowsOfPipeline({"get ready:1", "get data:1"}),
              ElementsAre("pipeline: read, read 1 [ready: data:]"));
}

TEST_F(RouterCrossSlots, PipelinesThatKeepTheirOrderAreNotCounted) {
  Ready();
  EXPECT_THAT(RowsOfPipeline({"set {u}:name x", "set {u}:ready 1", "get {u}:name"}), IsEmpty());
  EXPECT_THAT(RowsOfPipeline({"set job:1 x", "rpush queue 1", "del lock", "srem s m"}), IsEmpty());
  EXPECT_THAT(RowsOfPipeline({"get a", "eval x 1 b", "set c 1"}), IsEmpty());
  router_.reset();
  Make({.strict_order = true}, links_);
  Ready();
  EXPECT_THAT(RowsOfPipeline({"set data:1 x", "set ready:1 x"}), IsEmpty());
}

TEST_F(RouterCrossSlots, ACommandAfterAReplyIsNoPipeline) {
  ScriptedLink& link = Ready();
  for (const char* command : {"set data:1 x", "set ready:1 x"}) {
    Send(command);
    Settle();
    link.Executed(link.writes.size() - 1);
  }
  EXPECT_THAT(router_->TakeCrossSlots().PipelineRows(), IsEmpty());
}

TEST_F(RouterCrossSlots, CommandsThatWorkWithAnyNumberOfGroupsAreNotCounted) {
  Ready();
  EXPECT_EQ(router_->TakeCrossSlots().commands(), 1u);  // of Ready
  for (const char* text : {"set a 1", "rename {u}a {u}b", "flushall", "scan 0", "eval x 0"})
    Send(text);
  Exec({{"set", "{u}a", "1"}, {"get", "{u}b"}, {"script", "exists", "x"}});
  const CrossSlotTally tally = router_->TakeCrossSlots();
  EXPECT_THAT(TallyLines(tally), IsEmpty());
  EXPECT_EQ(tally.commands(), 6u);
}

TEST_F(RouterCrossSlots, TheTryOfABlockedClientCountsAsItsPop) {
  Ready();
  std::vector<QueuedCommand> queued(2);
  queued[0].command = redis::FindCommand("brpop");
  for (const char* arg : {"brpop", "a:1", "b:1", "0"}) queued[0].args.Add(arg);
  queued[1].command = &redis::kKdbWatch;
  for (const char* arg : {"kdb.watch", "a:1"}) queued[1].args.Add(arg);
  router_->SubmitTransaction(std::move(queued), {}, resp::Version::kResp2, client_,
                             [](const std::string&) {});
  EXPECT_THAT(TallyLines(router_->TakeCrossSlots()), ElementsAre("brpop split 1 [a: b:]"));
}

TEST_F(RouterCrossSlots, CommandsOnWholeDatabasesCountOnlyWithSeveralSlots) {
  Ready();
  Send("swapdb 1 1");
  Send("swapdb 1 2");
  Exec({{"set", "a:1", "1"}, {"keys", "*"}});
  Exec({{"function", "flush"}});
  CrossSlotTally sum;
  sum.Add(router_->TakeCrossSlots());
  EXPECT_THAT(TallyLines(sum), ElementsAre("swapdb fails 1 []", "exec atomic 1 [a:]",
                                           "exec with function|flush fails 1 []"));
}

TEST_F(RouterCrossSlots, OthersCountOnceUnderTheClientsName) {
  Ready();
  Send("mset user:1 x cart:1 y");
  Send("rename user:1 old:1");
  router_->Submit(redis::kKdbWatch, {"kdb.watch", "a:1", "b:1"}, resp::Version::kResp2, client_,
                  [](const std::string&) {});
  Exec({{"incr", "from:1"}, {"mset", "x:1", "1", "to:1", "1"}});
  Exec({{"flushall"}});
  router_->SetCatalog(TableOf(2, {{1, 0, 511}, {2, 512, 1023, 9}}));
  Settle();
  EXPECT_THAT(TallyLines(router_->TakeCrossSlots()),
              ElementsAre("mset split 1 [user: cart:]", "rename atomic 1 [user: old:]",
                          "watch split 1 [a: b:]", "exec atomic 1 [from: to:]",
                          "exec with flushall fails 1 []"));
  EXPECT_THAT(TallyLines(router_->TakeCrossSlots()), IsEmpty());
}

}  // namespace
}  // namespace kdb::routing
