#include "pkg/config/command_line.h"

#include <gmock/gmock.h>

namespace kdb::config {
namespace {

using ::testing::HasSubstr;

class CommandLineTest : public ::testing::Test {
 protected:
  CommandLineTest() {
    app_.require_subcommand(1)->set_help_flag("-h,--help", "Help");
    AcceptDuration(app_.add_option("--timeout", timeout_, "Time limit in seconds"))
        ->check(CLI::Range(1, 3600))
        ->envname("TOOL_TIMEOUT")
        ->capture_default_str();
    app_.add_option("--hidden", hidden_)->group("");
    app_.add_subcommand("status", "Show all. More text")->group("Inspect")->fallthrough();
    CLI::App* remove = app_.add_subcommand("remove", "Remove one")->group("Change")->fallthrough();
    remove->add_option("id", id_, "The id")->required();
    AcceptDuration(remove->add_option("--wait", wait_, "Pause"));
    AddExamples(remove, {{"Remove the first", "tool remove 1"}});
  }

  std::string Output(const std::string& line, size_t width = 0) {
    try {
      app_.parse(line);
      return "";
    } catch (const CLI::CallForHelp&) {
      return HelpPage(app_, width);
    } catch (const CLI::Error& error) {
      return ExplainError(app_, error);
    }
  }

  CLI::App app_{"A tool.", "tool"};
  int timeout_ = 10, id_ = 0, hidden_ = 0;
  double wait_ = 0;
};

TEST_F(CommandLineTest, HelpGroupsCommandsAndHidesTypes) {
  EXPECT_EQ(Output("--help"), R"(A tool.

Usage: tool [OPTIONS] COMMAND

Inspect:
  status  Show all

Change:
  remove  Remove one

Options:
  -h, --help          Help
  --timeout DURATION  Time limit in seconds (1 to 3600; env TOOL_TIMEOUT) [10]
)");
}

TEST_F(CommandLineTest, HelpOfACommandHasArgumentsAndExamples) {
  const std::string help = Output("remove --help");
  EXPECT_THAT(help, HasSubstr("Usage: tool remove [OPTIONS] ID\n\nArguments:\n  ID  "));
  EXPECT_THAT(help, HasSubstr("\nExamples:\n  # Remove the first\n  tool remove 1\n"));
}

TEST_F(CommandLineTest, HelpWrapsInATerminal) {
  EXPECT_THAT(Output("--help", 40), HasSubstr("limit in\n" + std::string(22, ' ') + "seconds"));
}

TEST_F(CommandLineTest, ATypoGetsTheNearestName) {
  EXPECT_EQ(Output("stauts"), "unknown command 'stauts' (did you mean status?); see tool --help");
  EXPECT_EQ(Output("remove --wiat=secret"),
            "unknown option --wiat (did you mean --wait?); see tool remove --help");
  EXPECT_THAT(Output("remove --timout 5s 1"), HasSubstr("did you mean --timeout?"));
  EXPECT_THAT(Output("status --hiden"), HasSubstr("unknown option --hiden; see"));
  EXPECT_THAT(Output("status -flushall"), HasSubstr("if it is an argument, put -- before it"));
}

TEST_F(CommandLineTest, OtherErrorsNameTheirCause) {
  EXPECT_THAT(Output("--timeout 1"), HasSubstr("a command is required: status, remove;"));
  EXPECT_THAT(Output("status --timeout"), HasSubstr("--timeout needs a value;"));
  EXPECT_THAT(Output("remove 1 2"), HasSubstr("unexpected argument '2'"));
  EXPECT_THAT(Output("--wait=1 remove 1"), HasSubstr("write it right after tool remove"));
}

TEST_F(CommandLineTest, SecondsMayBeANumberOrADuration) {
  for (const std::string text : {"90", "90s", "1m30s", "89001ms"}) {
    timeout_ = 0;
    EXPECT_EQ(Output("status --timeout " + text), "");
    EXPECT_EQ(timeout_, 90) << text;
  }
  for (const std::string text : {"0.5", "5e-1", "500ms"}) {
    wait_ = 0;
    EXPECT_EQ(Output("remove 1 --wait " + text), "");
    EXPECT_EQ(wait_, 0.5) << text;
  }
  EXPECT_THAT(Output("status --timeout 2h"), HasSubstr("not in range"));
  EXPECT_THAT(Output("remove 1 --wait=-1"), HasSubstr("'-1' is not a duration"));
}

TEST(ExitCodeTest, AllWrongCallsHaveOneCode) {
  for (const char* word : {"stauts", "--jsno", "--count=one", "--count=11", "--count"}) {
    CLI::App app("", "tool");
    int count = 0;
    app.add_option("--count", count)->check(CLI::Range(1, 10));
    const char* argv[] = {"tool", word};
    EXPECT_EQ(ParseCommandLine(app, 2, argv), 2) << word;
  }
}

}  // namespace
}  // namespace kdb::config
