#include "pkg/ctl/standalone/arguments.h"

#include <gmock/gmock.h>

namespace kdb::ctl {
namespace {

using ::testing::ElementsAre;
using ::testing::FieldsAre;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::Optional;
using ::testing::Pair;

absl::StatusOr<StandaloneOptions> ParseWithDir(std::vector<std::string> args,
                                               const Variables& variables = {}) {
  args.insert(args.begin(), {"--dir", "d"});
  return ParseStandaloneArguments({args}, variables);
}

TEST(StandaloneArguments, ListenOnLoopbackUnlessAsked) {
  EXPECT_THAT(ParseWithDir({})->bind, ElementsAre("127.0.0.1", "-::1"));
  EXPECT_EQ(ParseWithDir({})->port, 6379);
  EXPECT_THAT(ParseWithDir({}, {{"KDB_BIND", "*"}})->bind, ElementsAre("*"));
  EXPECT_THAT(ParseWithDir({"--bind", "10.0.0.1 -::1", "a"}, {{"KDB_BIND", "*"}})->bind,
              ElementsAre("10.0.0.1", "-::1", "a"));
}

TEST(StandaloneArguments, KeepProtectedModeUnlessAsked) {
  const Variables image = {{"KDB_PROTECTED_MODE", "false"}};
  EXPECT_TRUE(ParseWithDir({"--bind", "*"})->protected_mode);
  EXPECT_FALSE(ParseWithDir({"--protected-mode", "no"})->protected_mode);
  EXPECT_FALSE(ParseWithDir({}, image)->protected_mode);
  EXPECT_TRUE(ParseWithDir({"--protected-mode", "yes"}, image)->protected_mode);
  EXPECT_THAT(ParseWithDir({"--protected-mode", "x"}).status().ToString(), HasSubstr("yes or no"));
}

TEST(StandaloneArguments, AcceptDataLossOnlyWhenAsked) {
  EXPECT_FALSE(ParseWithDir({})->accept_data_loss);
  EXPECT_TRUE(ParseWithDir({"--accept-data-loss", "--port", "7000"})->accept_data_loss);
  EXPECT_THAT(ParseWithDir({"--accept-data-loss=no"}).status().ToString(), HasSubstr("no value"));
}

TEST(StandaloneArguments, TakeThoseOfRedis) {
  const auto options =
      ParseWithDir({"--PORT=7000", "--appendonly", "yes", "--save", "", "--save", "60", "1",
                    "--maxmemory", "256MB", "--loglevel warning", "--maxclients", "50"});
  ASSERT_TRUE(options.ok()) << options.status();
  EXPECT_EQ(options->port, 7000);
  EXPECT_EQ(options->max_memory, 256u << 20);
  EXPECT_EQ(options->log_level, "warn");
  EXPECT_THAT(options->proxy_flags, ElementsAre("--max-clients=50"));
  EXPECT_THAT(options->notes, ElementsAre(HasSubstr("maxmemory only sizes the caches"),
                                          HasSubstr("appendonly, save have no effect")));
}

TEST(StandaloneArguments, TakeKeyEventsAndTheNamesOfRedisFiles) {
  EXPECT_EQ(ParseWithDir({})->key_events, std::nullopt);
  EXPECT_EQ(ParseWithDir({"--notify-keyspace-events", "Ex"})->key_events, "Ex");
  EXPECT_EQ(ParseWithDir({"--notify-keyspace-events", ""})->key_events, "");
  EXPECT_EQ(ParseWithDir({"--dbfilename", "a.rdb"})->redis_files.dump, "a.rdb");
  EXPECT_EQ(ParseWithDir({"--appenddirname", "b"})->redis_files.append_only_dir, "b");
}

TEST(StandaloneArguments, FindThePasswordInEverySpelling) {
  EXPECT_EQ(ParseWithDir({"--requirepass", "a b"})->password, "a b");
  EXPECT_EQ(ParseWithDir({"--requirepass", "--x"})->password, "--x");
  EXPECT_EQ(ParseWithDir({"--requirepass", "-h"})->password, "-h");
  EXPECT_EQ(ParseWithDir({"--requirepass=a=B"})->password, "a=B");
  EXPECT_EQ(ParseWithDir({"--requirepass \"a b\""})->password, "a b");
  EXPECT_THAT(ParseWithDir({"--requirepass", "a", "--requirepass=b"})->secrets,
              ElementsAre(Pair(3, 0), Pair(4, 14)));
}

TEST(StandaloneArguments, AreRefusedWithTheCauseButWithoutThePassword) {
  const std::pair<std::vector<std::string>, const char*> cases[] = {
      {{"--requirepass"}, "is a variable empty?"},
      {{"--requirepass", "top", "secret"}, "in quotes"},
      {{"--requirepass:secret"}, "not an option"},
      {{"--requirepasssecret"}, "not an option"},
      {{"--appendonly yes --requirepass secret"}, "its own argument"},
      {{"--appendonly", "yes", "-requirepass", "secret"}, "its own argument"},
      {{"--password", "secret"}, "KDB_PASSWORD"},
      {{"--masterauth", "secret"}, "run a cluster"},
      {{"--user", "default", "on", ">secret"}, "ACL SETUSER"},
      {{"--save", "", "/etc/redis.conf"}, "configuration file"},
      {{"secret"}, "needs one value"},
      {{"--port", "0"}, "from 1 to 65535"},
      {{"--port", "65536"}, "from 1 to 65535"},
      {{"--database-limit", "16", "1gb"}, "there is no database 16"},
      {{"--maxmemory", "99999999999gb"}, "must be a size"},
      {{"--password-file", ""}, "needs a file"},
      {{"--notify-keyspace-events", "secret!"}, "letters such as"},
      {{"--cluster-enabled", "yes"}, "redis-mode"},
      {{"--client-tls-dir=tls"}, "not an option"},
      {{"--bind"}, "needs an address"}};
  for (const auto& [args, words] : cases) {
    const absl::Status status = ParseWithDir(args).status();
    EXPECT_TRUE(absl::IsInvalidArgument(status)) << args[0];
    EXPECT_THAT(status.ToString(), HasSubstr(words));
    EXPECT_THAT(status.ToString(), Not(HasSubstr("secret")));
  }
}

TEST(StandaloneArguments, NeedADirectoryExceptForHelp) {
  EXPECT_THAT(ParseStandaloneArguments({}, {}).status().ToString(), HasSubstr("--dir is required"));
  EXPECT_TRUE(ParseStandaloneArguments({.args = {"-h"}}, {})->help);
  EXPECT_TRUE(ParseStandaloneArguments({.args = {"-v"}}, {})->version);
  EXPECT_EQ(ParseStandaloneArguments({.args = {}, .in_image = true}, {})->dir, "/data");
}

TEST(StandaloneArguments, AreFoundInACommandLine) {
  const auto command = [](bool in_image, auto... args) {
    return Optional(FieldsAre(ElementsAre(args...), in_image));
  };
  EXPECT_THAT(StandaloneCommandOf({"/bin/kdbctl", "standalone", "--dir", "d"}),
              command(false, "--dir", "d"));
  EXPECT_THAT(StandaloneCommandOf({"kdb-entrypoint", "kdbctl", "standalone", "--dir", "d"}),
              command(true, "--dir", "d"));
  EXPECT_THAT(StandaloneCommandOf({"kdb-entrypoint"}), command(true));
  EXPECT_THAT(StandaloneCommandOf({"kdb-entrypoint", "/usr/bin/redis-server", "--port", "1"}),
              command(true, "--port", "1"));
  EXPECT_THAT(StandaloneCommandOf({"kdb-entrypoint", "--save", ""}), command(true, "--save", ""));
  EXPECT_THAT(StandaloneCommandOf({"docker-entrypoint.sh", "/a.conf"}), command(true, "/a.conf"));
  EXPECT_THAT(StandaloneCommandOf({"valkey-server", "--port", "1"}), command(true, "--port", "1"));
  EXPECT_FALSE(StandaloneCommandOf({"kdb-entrypoint", "kdb-kv", "--help"}));
  EXPECT_FALSE(StandaloneCommandOf({"kdb-entrypoint", "kdbctl", "--help"}));
  EXPECT_FALSE(StandaloneCommandOf({"kdbctl", "--help"}));
  EXPECT_FALSE(StandaloneCommandOf({}));
}

TEST(StandaloneLimits, TheLastSettingOfADatabaseCounts) {
  const auto options = ParseStandaloneArguments(
      {.args = {"--dir", "d", "--database-limit", "2", "1gb", "evict",
                "--database-limit=3 2mb evict", "--database-limit", "2 5mb"}},
      {});
  ASSERT_TRUE(options.ok()) << options.status();
  EXPECT_EQ(options->limits.at(2).max_bytes(), 5 << 20);
  EXPECT_FALSE(options->limits.at(2).evicts());
  EXPECT_TRUE(options->limits.at(3).evicts());
}

}  // namespace
}  // namespace kdb::ctl
