#include "cmd/kdbctl/cli.h"

#include <gmock/gmock.h>

#include "pkg/config/command_line.h"

namespace kdb {
namespace {

using ::testing::ContainsRegex;
using ::testing::HasSubstr;
using ::testing::Not;

// Returns the help or the error. Runs no command.
std::string Parse(const std::string& line) {
  CLI::App app("", "kdbctl");
  Cli cli(app);
  try {
    app.parse(line);
    return "";
  } catch (const CLI::CallForHelp&) {
    return config::HelpPage(app, 0);
  } catch (const CLI::Error& error) {
    return config::ExplainError(app, error);
  }
}

void CheckExamples(const CLI::App& command) {
  SCOPED_TRACE(command.get_name());
  constexpr std::string_view kStart = "  kdbctl ";
  std::vector<std::string> examples;
  for (const std::string& line : CLI::detail::split(command.get_footer(), '\n')) {
    if (line.starts_with(kStart)) examples.push_back(line.substr(kStart.size()));
  }
  ASSERT_FALSE(examples.empty());
  EXPECT_THAT(examples[0], Not(ContainsRegex("--accept-data-loss|--yes|--fresh|evict")));
  if (command.get_option_no_throw("--dry-run") != nullptr) {
    EXPECT_THAT(examples[0], HasSubstr("--dry-run"));
  }
  for (const std::string& example : examples) {
    EXPECT_EQ(Parse(example + " --json"), "") << example;
    EXPECT_EQ(Parse("--json " + example), "") << example;
  }
  for (const CLI::App* child : command.get_subcommands({})) CheckExamples(*child);
}

TEST(CliTest, EveryCommandHasValidExamplesAndTakesJson) {
  CLI::App app;
  const Cli cli(app);
  for (const CLI::App* command : app.get_subcommands({})) CheckExamples(*command);
}

TEST(CliTest, EveryCommandIsListedUnderATask) {
  EXPECT_THAT(Parse("--help"), HasSubstr("Inspect:\n  status "));
  EXPECT_THAT(Parse("--help"), Not(ContainsRegex("Commands:|UINT|TEXT")));
}

TEST(CliTest, TheRescueExampleBoundsTheLoss) {
  EXPECT_THAT(Parse("rescue --help"), HasSubstr("--whole-until 2=TIME --accept-data-loss"));
}

TEST(CliTest, FlagsOfRolesThatContradictEachOtherAreRefused) {
  for (const char* line :
       {"demote --undo --successor x", "demote --accept-two-primaries",
        "demote --successor-meta a:1", "demote --undo --successor-meta a:1 --accept-two-primaries",
        "promote --drill --accept-data-loss", "promote --cancel --drill"}) {
    EXPECT_NE(Parse(line), "") << line;
  }
}

bool NeedsFloor(const std::string& line) {
  CLI::App app("", "kdbctl");
  Cli cli(app);
  app.parse(line);
  return cli.NeedsFloor();
}

TEST(CliTest, ChangesNeedTheFloor) {
  for (const char* line :
       {"shard join 2 a:1", "shard register 2 a:1", "shard move 2 7", "shard unpin 7", "rebalance",
        "--json balance on", "user set app on", "user delete app", "user import -",
        "database set 2 --max-size 1G", "database unset 2", "demote", "promote"}) {
    EXPECT_TRUE(NeedsFloor(line)) << line;
  }
}

TEST(CliTest, ReadsAndRepairsWorkBelowTheFloor) {
  for (const char* line :
       {"status", "top", "compare", "upgrade status", "upgrade finalize", "user list", "balance",
        "balance off", "moves", "moves cancel", "member replace 1 2 a:1", "member remove 1 2",
        "shard leave 2", "transfer-leader 1 2", "cordon 1 2", "compact 1",
        "recover --meta a:1 --kv b:1", "rescue 2", "bootstrap a:1"}) {
    EXPECT_FALSE(NeedsFloor(line)) << line;
  }
}

TEST(CliTest, ATypoGetsTheNearestName) {
  EXPECT_THAT(Parse("member repalce 1 2 a:1"), HasSubstr("did you mean replace?"));
  EXPECT_THAT(Parse("--meta a:1 stauts"), HasSubstr("did you mean status?"));
  EXPECT_THAT(Parse("moves cancle"), HasSubstr("did you mean cancel?"));
  EXPECT_THAT(Parse("rebalance --dryrun"), HasSubstr("did you mean --dry-run?"));
}

TEST(CliTest, TheMetaGroupHasTheNameThatStatusPrints) {
  for (const char* line : {"member list meta", "member remove Meta 3", "cordon meta 1",
                           "compare meta", "compact meta", "transfer-leader 0 1"}) {
    EXPECT_EQ(Parse(line), "") << line;
  }
  EXPECT_THAT(Parse("cordon one 2"), HasSubstr("'one' is not a group id: write a number, or meta"));
  EXPECT_THAT(Parse("cordon 1 two"), HasSubstr("'two' is not a whole number"));
}

}  // namespace
}  // namespace kdb
