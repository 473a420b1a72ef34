// Compares the commands of hashes, lists, sets and sorted sets with Redis 7.4.
#include <algorithm>

#include "pkg/exec/call.h"
#include "pkg/exec/compare/redis_comparison_test.h"

namespace kdb::exec {
namespace {

bool IsOneOf(const std::string& name, std::initializer_list<std::string_view> names) {
  return std::ranges::find(names, name) != names.end();
}

class CollectionDifferentialTest : public RedisComparison {
 protected:
  // Redis removes the members that we have popped, after it has drawn as many.
  void FollowPop(Args args, const resp::Reply& ours) {
    Args removal = {"SREM", args[1]};
    if (ours.type == resp::Reply::Type::kBulk) removal.emplace_back(ours.text);
    for (const resp::Reply& member : ours.elements) removal.emplace_back(member.text);
    args[0] = "srandmember";
    const std::string drawn = Theirs(args);
    EXPECT_EQ(resp::ReadReply(drawn)->elements.size(), ours.elements.size());
    EXPECT_EQ(drawn.starts_with("$-1") || drawn.starts_with('_'),
              ours.type == resp::Reply::Type::kNull);
    if (removal.size() == 2) return;
    EXPECT_EQ(Theirs(removal), ":" + std::to_string(removal.size() - 2) + "\r\n");
    EXPECT_EQ(TheirEvents().size(), OurEvents().size());
  }

  void Compare(const Args& args) override {
    if (args[0] != "spop") return RedisComparison::Compare(args);
    const std::string ours = shard_.Run(args);
    if (ours[0] != '-') return FollowPop(args, *resp::ReadReply(ours));
    EXPECT_EQ(ours, Theirs(args));
  }

  std::string Canonical(const Args& args, const resp::Reply& reply) override {
    return Describe(reply,
                    IsOneOf(args[0], {"smembers", "sinter", "sunion", "sdiff", "sscan", "keys"}),
                    IsOneOf(args[0], {"hrandfield", "srandmember", "zrandmember"}));
  }
};

TEST_F(CollectionDifferentialTest, RepliesAndEventsAreThoseOfRedis) {
  PlayAll(FormsOf("collections"), 6000);
}

TEST_F(CollectionDifferentialTest, RowsAreAsCommandInfoSays) {
  for (const redis::Command* command : redis::AllCommands()) {
    if (command->level != kCollectionLevel) continue;
    CompareRow(command->name);
    EXPECT_TRUE(Makes(FormsOf("collections"), command->name)) << command->name;
  }
}

TEST_F(CollectionDifferentialTest, ScoresArePrintedAsInRedis) {
  for (const std::string digits : {"1", "-1.5", "1.234", "9.87654321012"}) {
    for (int exponent = -25; exponent <= 22; ++exponent) {
      Compare({"zadd", "z", digits + "e" + std::to_string(exponent), "m"});
      Compare({"zscore", "z", "m"});
    }
  }
}

TEST(CommandTable, EveryCommandOfShardsHasAnExecutor) {
  for (const redis::Command* container : redis::AllCommands()) {
    for (const redis::Command& command :
         container->subcommands.empty() ? std::span(container, 1) : container->subcommands) {
      const bool local =
          command.route == redis::Route::kProxy || command.route == redis::Route::kCatalog;
      EXPECT_NE(FindExecutor(command.name) == nullptr, !local) << command.name;
    }
  }
}

}  // namespace
}  // namespace kdb::exec
