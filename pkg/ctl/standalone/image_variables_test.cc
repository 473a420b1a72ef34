#include "pkg/ctl/standalone/image_variables.h"

#include <gmock/gmock.h>

namespace kdb::ctl {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

absl::StatusOr<StandaloneOptions> ParseInImage(const Variables& variables,
                                               const std::vector<std::string>& args = {}) {
  return ParseStandaloneArguments({.args = args, .in_image = true}, variables);
}

TEST(ImageVariables, AreObeyedUnlessArgumentsDiffer) {
  EXPECT_EQ(ParseInImage({{"REDIS_PORT_NUMBER", "7000"}})->port, 7000);
  EXPECT_EQ(ParseInImage({{"REDIS_PORT_NUMBER", "7000"}}, {"--port", "7001"})->port, 7001);
  EXPECT_EQ(ParseInImage({{"VALKEY_DATA_DIR", "/d"}})->dir, "/d");
  EXPECT_EQ(ParseInImage({{"VALKEY_EXTRA_FLAGS", "--save '' --port 7002"}})->port, 7002);
  EXPECT_THAT(ParseInImage({{"REDIS_ALLOW_REMOTE_CONNECTIONS", "no"}, {"KDB_BIND", "*"}})->bind,
              ElementsAre("127.0.0.1"));
  const auto options = ParseInImage({{"REDIS_ARGS", "--requirepass \"a b\""}});
  EXPECT_EQ(options->password, "a b");
  EXPECT_THAT(options->secrets, ElementsAre());
}

TEST(ImageVariables, CountOnlyInTheImage) {
  const auto options = ParseStandaloneArguments(
      {.args = {"--dir", "d"}}, {{"REDIS_PORT_NUMBER", "7000"}, {"REDIS_PASSWORD", "a"}});
  EXPECT_EQ(options->port, 6379);
  EXPECT_EQ(options->password, "");
}

TEST(ImageVariables, GiveThePasswordOnlyIfNothingElseDoes) {
  EXPECT_EQ(ParseInImage({{"REDIS_PASSWORD", "a"}})->password, "a");
  EXPECT_EQ(ParseInImage({{"VALKEY_PASSWORD_FILE", "/a"}})->password_file, "/a");
  EXPECT_THAT(ParseInImage({{"REDIS_PASSWORD", "a"}}, {"--requirepass", "a"})->notes,
              ElementsAre());
  const auto options = ParseInImage({{"REDIS_PASSWORD", "a"}, {"KDB_PASSWORD", "b"}});
  EXPECT_EQ(options->password, "");
  EXPECT_THAT(options->notes, ElementsAre(HasSubstr("REDIS_PASSWORD is not read")));
}

TEST(ImageVariables, AreRefusedIfUsersWouldRelyOnThem) {
  const std::pair<std::string, std::string> cases[] = {
      {"REDIS_TLS_ENABLED", "yes"}, {"VALKEY_REPLICATION_MODE", "replica"},
      {"REDIS_ACLFILE", "/acl"},    {"REDIS_ARGS", "--replicaof a 1"},
      {"REDIS_ARGS", "--save \""},  {"REDIS_PORT_NUMBER", "x"}};
  for (const auto& [name, value] : cases) {
    EXPECT_THAT(ParseInImage({{name, value}}).status().ToString(), HasSubstr(name + ": "));
  }
}

TEST(ImageVariables, DisabledCommandsAddUp) {
  const auto options =
      ParseInImage({{"VALKEY_DISABLE_COMMANDS", "FLUSHDB, flushall"}},
                   {"--rename-command", "KEYS", "", "--proxy-flag=--disable-commands=SORT"});
  EXPECT_THAT(options->disabled_commands, ElementsAre("flushall", "flushdb", "keys", "sort"));
  const auto mistyped = ParseInImage({{"REDIS_DISABLE_COMMANDS", "FLUSHAL,KEYS"}});
  EXPECT_THAT(mistyped->disabled_commands, ElementsAre("keys"));
  EXPECT_THAT(mistyped->warnings, ElementsAre(HasSubstr("'flushal' is not a command")));
  EXPECT_FALSE(ParseInImage({}, {"--rename-command", "KEYS", "other"}).ok());
}

TEST(ImageVariables, AMistypedOptionGetsTheNearestName) {
  EXPECT_THAT(ParseInImage({{"REDIS_ARGS", "--prot 1"}}).status().ToString(),
              HasSubstr("did you mean port?"));
  EXPECT_THAT(ParseInImage({}, {"--max-memory", "1gb"}).status().ToString(),
              HasSubstr("did you mean --maxmemory?"));
}

TEST(ImageVariables, AllOthersAreNamed) {
  EXPECT_THAT(ParseInImage({{"REDIS_DISABLE_COMMANDS", "FLUSHALL"},
                            {"REDIS_TLS_ENABLED", "no"},
                            {"VALKEY_\n", "x"},
                            {"REDIS_EMPTY", ""},
                            {"HOME", "/"}})
                  ->notes,
              ElementsAre(HasSubstr("not read: REDIS_TLS_ENABLED, VALKEY_\\x0a"),
                          "disabled commands: flushall"));
}

TEST(ImageVariables, GiveTheSettingsThatTheLastReleaseLacks) {
  const Variables variables = {{"KDB_FINALIZE_AFTER", "never"}, {"KDB_DISABLE_COMMANDS", "KEYS"}};
  EXPECT_EQ(ParseInImage(variables)->finalize_after, "never");
  EXPECT_EQ(ParseInImage(variables, {"--finalize-after", "2h"})->finalize_after, "2h");
  EXPECT_THAT(ParseInImage(variables)->disabled_commands, ElementsAre("keys"));
  for (const auto& [name, value] : variables) {
    EXPECT_THAT(ParseInImage({{name, "x"}}).status().ToString(), HasSubstr(name + ": "));
  }
  EXPECT_FALSE(ParseInImage({}, {"--finalize-after", "60"}).ok());
}

}  // namespace
}  // namespace kdb::ctl
