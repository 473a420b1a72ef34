// The manual gives a reason for each command of Redis 7.4 that we do not have, and tests can draw
// each command that we have.
#include <fstream>
#include <map>
#include <set>

#include "absl/strings/ascii.h"
#include "absl/strings/str_split.h"
#include "pkg/exec/compare/redis_comparison_test.h"
#include "pkg/testing/commands/command_drawer.h"

namespace kdb::exec {
namespace {

// Reads the table "Not supported". A cell such as "SAVE, MEMORY DOCTOR PURGE" gives "save",
// "memory|doctor" and "memory|purge".
std::set<std::string> CommandsWithAReason() {
  std::ifstream manual("../../docs/commands.md");
  std::string line;
  while (std::getline(manual, line) && !line.starts_with("| not supported |")) {
  }
  std::getline(manual, line);
  std::set<std::string> names;
  while (std::getline(manual, line) && line.starts_with('|')) {
    const std::vector<std::string> cells =
        absl::StrSplit(absl::AsciiStrToLower(line), '|', absl::SkipWhitespace());
    EXPECT_EQ(cells.size(), 2U) << line;
    const std::vector<std::string> items = absl::StrSplit(cells.at(0), ',');
    for (const std::string& item : items) {
      const std::vector<std::string> words = absl::StrSplit(item, ' ', absl::SkipEmpty());
      if (words.size() == 1) names.insert(words[0]);
      for (size_t i = 1; i < words.size(); ++i) names.insert(words[0] + "|" + words[i]);
    }
  }
  return names;
}

using CommandCoverageTest = RedisComparison;

TEST_F(CommandCoverageTest, TheManualListsExactlyTheMissingCommands) {
  const std::string reply = Theirs({"command", "list"});
  const resp::Reply theirs = *resp::ReadReply(reply);
  std::set<std::string> missing;
  for (const resp::Reply& name : theirs.elements) {
    const std::string_view container = name.text.substr(0, name.text.find('|'));
    if (redis::FindByFullName(name.text) != nullptr) continue;
    missing.emplace(redis::FindCommand(container) == nullptr ? container : name.text);
  }
  EXPECT_EQ(missing, CommandsWithAReason());
}

TEST(DrawnCommandsTest, EveryRowOftenSucceeds) {
  struct Tally {
    int drawn = 0;
    int succeeded = 0;
    std::string last_error;
  };
  std::map<const redis::Command*, Tally> tallies;
  TestShard shard(storage::NewMemoryEngine());
  kdb::testing::CommandDrawer drawer(1, {});
  for (int i = 0; i < 20'000; ++i) {
    shard.set_now_ms(shard.now_ms() + 2);
    const std::vector<std::string> args = drawer.Next(shard.now_ms());
    const std::string reply = shard.Run(args);
    ASSERT_FALSE(reply.starts_with("STATUS")) << args[0] << ": " << reply;
    Tally& tally = tallies[&kdb::testing::RowOf(args)];
    ++tally.drawn;
    if (reply.starts_with('-')) {
      tally.last_error = reply;
    } else {
      ++tally.succeeded;
    }
  }
  shard.CheckInvariants();
  for (const redis::Command* row : kdb::testing::ShardRows()) {
    const Tally& tally = tallies[row];
    if (kdb::testing::AlwaysFails(*row)) {
      EXPECT_EQ(tally.succeeded, 0) << row->name;
    } else {
      EXPECT_GT(tally.succeeded * 8, tally.drawn) << row->name << ": " << tally.last_error;
    }
  }
}

}  // namespace
}  // namespace kdb::exec
