// Compares the commands for the expiry of fields with Redis 7.4. No time passes here.
#include <algorithm>

#include "pkg/exec/compare/redis_comparison_test.h"

namespace kdb::exec {
namespace {

// The clocks differ, so relative times are 0 or invalid, and absolute ones long past or far ahead.
constexpr std::string_view kFieldExpiryForms[] = {
    "hset $H +$m,$v",
    "hset $H +$m,$v",
    "hsetnx $H $m $v",
    "hincrby $H $m 1",
    "hincrbyfloat $H $m 0.5",
    "hdel $H +$m",
    "hlen $H",
    "hgetall $H",
    "hmget $H +$m",
    "hexpire $H 0|-1|70368744177|9223372036854775807 ?nx|xx|gt|lt fields 1 $m",
    "hpexpire $H 0|-1|70368744177663 ?nx|xx|gt|lt fields 2 $m $m",
    "hexpireat $H 5|4000000000|4000000001|70368744177|70368744178 ?nx|xx|gt|lt fields 3 $m $m $m",
    "hpexpireat $H 4000000000000|4000000000001|70368744177664 ?nx|xx|gt|lt fields 3 $m $m $m",
    "hpexpireat $H 4000000000999|70368744177663 ?nx|xx|gt|lt fields 2 $m $m",
    "hexpiretime $H fields 3 $m $m $m",
    "hpexpiretime $H fields 3 $m $m $m",
    "httl $H fields 2 $m $m",
    "hpttl $H fields 2 $m $m",
    "hpersist $H fields 2 $m $m",
    "rename $H $H",
    "copy $H $H ?replace",
    "set other1 1"};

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
  PlayAll(kFieldExpiryForms, 2000);
}

TEST_F(FieldExpiryDifferentialTest, RowsAreAsCommandInfoSays) {
  for (const redis::Command* command : redis::AllCommands()) {
    if (command->group != "hash" || command->level != kStreamLevel) continue;
    CompareRow(command->name);
    EXPECT_TRUE(Makes(kFieldExpiryForms, command->name)) << command->name;
  }
}

}  // namespace
}  // namespace kdb::exec
