// Compares the commands for the expiry of fields with Redis 7.4. No time passes here.
#include <algorithm>

#include "pkg/exec/compare/redis_comparison_test.h"

namespace kdb::exec {
namespace {

class FieldExpiryDifferentialTest : public RedisComparison {
 protected:
  // Redis lists fields by their expiry times.
  std::string Canonical(const Args& args, const resp::Reply& reply) override {
    if (!args[0].ends_with("ttl")) return Describe(reply, args[0] == "hgetall");
    resp::Reply signs = reply;
    for (resp::Reply& time : signs.elements) time.integer = std::min<int64_t>(time.integer, 1);
    return Describe(signs);
  }
};

TEST_F(FieldExpiryDifferentialTest, RepliesAndEventsAreThoseOfRedis) {
  PlayAll(FormsOf("field-expiry"), 2000);
}

TEST_F(FieldExpiryDifferentialTest, RowsAreAsCommandInfoSays) {
  for (const redis::Command* command : redis::AllCommands()) {
    if (command->group != "hash" || command->level != kStreamLevel) continue;
    CompareRow(command->name);
    EXPECT_TRUE(Makes(FormsOf("field-expiry"), command->name)) << command->name;
  }
}

}  // namespace
}  // namespace kdb::exec
