#include "pkg/acl/disabled_commands.h"

#include <gmock/gmock.h>

namespace kdb::acl {
namespace {

using ::testing::ElementsAre;

TEST(DisabledCommandsTest, TakesListsAsPeopleTypeThem) {
  for (const char* text :
       {"FLUSHDB,FLUSHALL", " flushdb , FlushAll,", "FLUSHDB FLUSHALL flushdb",
        "\"FLUSHDB,FLUSHALL\"", "['FLUSHDB', 'FLUSHALL']", "FLUSHDB;\u00a0FLUSHALL\r\n"}) {
    EXPECT_THAT(ParseDisabledCommands(text).value(), ElementsAre("flushdb", "flushall")) << text;
  }
  EXPECT_THAT(ParseDisabledCommands("\"\"").value(), ElementsAre());
  EXPECT_THAT(ParseDisabledCommands("DEBUG KEYS").value(), ElementsAre("debug", "keys"));
}

TEST(DisabledCommandsTest, ASubcommandIsOneName) {
  EXPECT_THAT(ParseDisabledCommands("CONFIG SET, config|get").value(),
              ElementsAre("config|set", "config|get"));
  EXPECT_THAT(ParseDisabledCommands("CONFIG,SET").value(), ElementsAre("config", "set"));
  EXPECT_THAT(ParseDisabledCommands("CONFIG KEYS").value(), ElementsAre("config", "keys"));
}

TEST(DisabledCommandsTest, RefusesNamesThatWouldDisableNothing) {
  for (const char* text : {"FLUSHAL", "keys,@all", "AUTH", "config|sett"}) {
    EXPECT_TRUE(absl::IsInvalidArgument(ParseDisabledCommands(text).status())) << text;
  }
}

TEST(DisabledCommandsTest, EverySelectorLosesTheCommands) {
  const User user = User::Parse("on >secret ~a +@all (~b +get +keys)").value();
  const User limited = WithoutCommands(user, {"keys"}).value();
  EXPECT_TRUE(limited.Accepts(HashPassword("secret")));
  EXPECT_EQ(limited.PermissionsText(),
            "~a resetchannels +@all -keys (~b resetchannels -@all +get +keys -keys)");
}

}  // namespace
}  // namespace kdb::acl
