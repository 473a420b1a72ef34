#include <gmock/gmock.h>

#include <filesystem>
#include <fstream>

#include "pkg/ctl/standalone/arguments.h"

namespace kdb::ctl {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;

class RedisConfTest : public ::testing::Test {
 protected:
  void SetUp() override { ASSERT_NE(::mkdtemp(dir_.data()), nullptr); }
  void TearDown() override { std::filesystem::remove_all(dir_); }

  std::string Write(const std::string& name, const std::string& text) const {
    std::ofstream(dir_ + "/" + name, std::ios::binary) << text;
    return dir_ + "/" + name;
  }

  absl::StatusOr<StandaloneOptions> Parse(const std::string& text,
                                          std::vector<std::string> args = {}) const {
    args.insert(args.begin(), Write("redis.conf", text));
    return ParseStandaloneArguments({.args = args, .in_image = true}, {});
  }

  // Quotes a path below the directory for a line of the file.
  std::string Quoted(const std::string& rest = "") const { return '"' + dir_ + rest + '"'; }

  std::string dir_ = ::testing::TempDir() + "redis conf-XXXXXX";
};

TEST_F(RedisConfTest, IsReadAsPeopleSaveIt) {
  const auto options = Parse(
      "\xEF\xBB\xBF# it's a comment\r\n\r\n  PORT\t7000  \r\n\t# indented\r\nbind 0.0.0.0 -::1\r\n"
      "requirepass \"a \\\"b\\\" #c\"\r\nsave \"\"\r\nappendonly yes\r\ndir '/my data'");
  ASSERT_TRUE(options.ok()) << options.status();
  EXPECT_EQ(options->port, 7000);
  EXPECT_THAT(options->bind, ElementsAre("0.0.0.0", "-::1"));
  EXPECT_EQ(options->password, "a \"b\" #c");
  EXPECT_EQ(options->dir, "/my data");
  EXPECT_THAT(options->secrets, ElementsAre());
  EXPECT_THAT(options->notes, ElementsAre(HasSubstr("appendonly, save have no effect")));
}

TEST_F(RedisConfTest, MayRepeatTheDefaultOfAFeatureThatIsRefused) {
  EXPECT_THAT(
      Parse("user default on nopass sanitize-payload ~* &* +@all\ntls-port 0\ncluster-enabled no")
          ->notes,
      ElementsAre(HasSubstr("that is the default")));
}

TEST_F(RedisConfTest, ArgumentsWinOverIt) {
  EXPECT_EQ(Parse("port 7000", {"--port", "7001"})->port, 7001);
  EXPECT_EQ(Parse("requirepass a", {"--requirepass", "b"})->password, "b");
}

TEST_F(RedisConfTest, IncludesCountWhereTheyStand) {
  Write("a.part", "port 1\nmaxclients 5");
  const std::string include = "include " + Quoted("/a.part") + "\n";
  Write("b.part", "port 2");
  EXPECT_EQ(Parse("port 3\n" + include)->port, 1);
  EXPECT_EQ(Parse(include + "port 3")->port, 3);
  EXPECT_EQ(Parse("include " + Quoted("/*.part"))->port, 2);
  EXPECT_EQ(Parse("include " + Quoted("/*.none"))->port, 6379);
}

TEST_F(RedisConfTest, ARelativeIncludeBeginsAtTheDirectoryBeforeIt) {
  Write("secret.part", "requirepass x");
  EXPECT_EQ(Parse("dir " + Quoted() + "\ninclude *.part")->password, "x");
  EXPECT_EQ(Parse("dir " + Quoted() + "\ndir ./\ninclude secret.part")->password, "x");
}

TEST_F(RedisConfTest, TheDirectoryOfAnIncludeIsNoPattern) {
  std::filesystem::create_directory(dir_ + "/app[1]");
  Write("app[1]/secret.part", "requirepass x");
  EXPECT_EQ(Parse("dir " + Quoted("/app[1]") + "\ninclude *.part")->password, "x");
  EXPECT_EQ(Parse("dir " + Quoted("/app[1]") + "\ninclude secret.part")->password, "x");
}

TEST_F(RedisConfTest, TakesTheUserThatConfigRewriteMakesOfThePassword) {
  const std::string user =
      "user default on #2d711642b726b04401627ca9fbac32f5c8530fb1903cc4db02258717921a4881 ~* &* "
      "+@all";
  EXPECT_EQ(Parse("requirepass x\n" + user).status(), absl::OkStatus());
  EXPECT_FALSE(Parse("requirepass y\n" + user).ok());
  EXPECT_FALSE(Parse(user).ok());
  EXPECT_TRUE(Parse(user + "\nrequirepass x").ok());
  EXPECT_FALSE(Parse("requirepass x\n" + user + "\nrequirepass ''").ok());
}

TEST_F(RedisConfTest, ADirectoryInItsPlaceIsNamed) {
  EXPECT_THAT(Parse("include " + Quoted())->notes, Contains(HasSubstr("is a directory")));
}

TEST_F(RedisConfTest, FaultsNameTheLineButNoPassword) {
  std::filesystem::create_symlink("loop", dir_ + "/loop");  // not even root can list it
  const std::pair<std::string, std::string> cases[] = {
      {"\nrequirepass \"secret", "redis.conf:2: a quote is not closed"},
      {"requirepass top secret", "redis.conf:1: --requirepass needs one value"},
      {"requirepass=secret x", "requirepass... is not an option"},
      {"secret", "needs a setting and its value"},
      {"user default on >secret", "user is not supported"},
      {"replicaof other 6379", "run a cluster"},
      {"port 6379 # usual", "redis.conf:1: a comment needs a line of its own"},
      {"colour blue", "redis.conf:1: colour is not an option"},
      {"include " + Quoted("/none.conf"), "redis.conf:1: " + dir_ + "/none.conf: No such file"},
      {"include " + Quoted("/loop/*.conf"), "cannot list"},
      {"include " + Quoted("/redis.conf"), "includes itself"},
      {std::string("\xFF\xFEp\0o\0", 6), "UTF-16"},
      {std::string(2 << 20, '#'), "larger than 1024 KiB"}};
  for (const auto& [text, words] : cases) {
    const std::string message = Parse(text).status().ToString();
    EXPECT_THAT(message, HasSubstr(words));
    EXPECT_THAT(message, Not(HasSubstr("secret")));
  }
  for (const char* first : {"secret", "/a.conf --requirepass secret"}) {
    const std::string message = ParseStandaloneArguments({.args = {first}}, {}).status().ToString();
    EXPECT_THAT(message, HasSubstr("No such file"));
    EXPECT_THAT(message, Not(HasSubstr("secret")));
  }
}

}  // namespace
}  // namespace kdb::ctl
