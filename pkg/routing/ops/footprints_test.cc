#include "pkg/routing/ops/footprints.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace kdb::routing {
namespace {

std::string FootprintText(const std::vector<std::string_view>& args, uint8_t database = 0) {
  ScriptTexts texts;
  ShardOp op;
  op.command = redis::FindCommand(args[0]);
  op.database = database;
  op.args.Assign(args);
  CompleteFootprint(op, &texts);
  return std::string(op.any_slot ? "any " : "") + (op.stores ? "stores " : "") +
         (op.announces ? "announces " : "") + (op.deletes ? "deletes " : "") +
         (op.reach == Reach::kProven ? "proven " : "");
}

TEST(FootprintsTest, APushPassesOnlyPushesTrimsAndExpiries) {
  for (const char* name : {"rpush", "zadd", "xadd"}) EXPECT_EQ(FootprintText({name}), "announces ");
  for (const char* name : {"ltrim", "xtrim", "zremrangebyscore", "expire", "get"}) {
    EXPECT_EQ(FootprintText({name}), "") << name;
  }
  EXPECT_EQ(FootprintText({"set"}), "stores ");
  for (const char* name : {"lrem", "del"}) EXPECT_EQ(FootprintText({name}), "stores deletes ");
  for (const char* name : {"rename", "lmove", "zunionstore"}) {
    EXPECT_EQ(FootprintText({name}), "stores announces ") << name;
  }
}

TEST(FootprintsTest, AScriptHasAnySlotUnlessItsTextProvesOtherwise) {
  EXPECT_EQ(FootprintText({"eval", "redis.call('incr', KEYS[1])", "1", "k"}), "stores proven ");
  EXPECT_EQ(FootprintText({"eval", "redis.call('incr', ARGV[1])", "0"}), "any stores ");
  EXPECT_EQ(FootprintText({"evalsha", "unknown", "0"}), "any stores announces deletes ");
}

TEST(FootprintsTest, AScriptDeletesIfItsTextMayAndItCanWrite) {
  const std::string_view text = "redis.call('del', KEYS[1])";
  EXPECT_EQ(FootprintText({"eval", text, "1", "k"}), "stores deletes proven ");
  EXPECT_EQ(FootprintText({"eval_ro", text, "1", "k"}), "proven ");
}

TEST(FootprintsTest, AnotherDatabaseBoundsWhatCannotLeaveIt) {
  EXPECT_EQ(FootprintText({"eval", "redis.call('incr', ARGV[1])", "0"}, 1), "stores ");
  EXPECT_EQ(FootprintText({"eval", "redis.call('select', 0)", "0"}, 1), "any stores ");
  EXPECT_EQ(FootprintText({"scan", "0"}, 1), "");
  EXPECT_EQ(FootprintText({"scan", "0"}), "any ");
}

}  // namespace
}  // namespace kdb::routing
