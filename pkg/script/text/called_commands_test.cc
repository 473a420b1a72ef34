#include "pkg/script/text/called_commands.h"

#include <gmock/gmock.h>

namespace kdb::script {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::Optional;

TEST(CalledCommands, AreNamedByTheText) {
  EXPECT_THAT(CalledCommands("if redis.call('get', KEYS[1]) == ARGV[1] then return "
                             "redis.pcall(\"DEL\", KEYS[1]) else return 0 end"),
              Optional(ElementsAre("get", "DEL")));
  EXPECT_THAT(CalledCommands("#!lua flags=no-writes\nreturn redis.call([[ping]])"),
              Optional(ElementsAre("ping")));
  EXPECT_THAT(CalledCommands("return server.call('set', 1, 2)"), Optional(ElementsAre("set")));
  EXPECT_THAT(CalledCommands("-- redis.call('set')\nreturn redis.sha1hex('redis.call')"),
              Optional(IsEmpty()));
}

TEST(CalledCommands, AreUnknownIfTheTextCanHideThem) {
  for (const char* script : {
           "local call = redis.call return call('set', 'k', 1)",
           "return redis.call(ARGV[1], 'k')",
           "return redis.call('s' .. 'et', 'k', 1)",
           "return redis['call']('set', 'k', 1)",
           "return redis.call{'set'}",
           "local r = redis return r.call('set', 'k', 1)",
           "return _G['redis'].call('set', 'k', 1)",
           "return getfenv(0)['re' .. 'dis'].call('set', 'k', 1)",
           "return loadstring(ARGV[1])()",
           "return 'unfinished",
           "return redis",
           "local s = server return s.call('set', 'k', 1)",
       }) {
    EXPECT_EQ(CalledCommands(script), std::nullopt) << script;
  }
}

}  // namespace
}  // namespace kdb::script
