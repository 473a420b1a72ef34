// The apply levels of the command table.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <set>
#include <string>
#include <vector>

#include "pkg/base/apply_levels.h"
#include "pkg/exec/commands/internal_commands.h"
#include "pkg/exec/test_shard_test.h"
#include "pkg/testing/engine/memory_engine.h"

namespace kdb::exec {
namespace {

constexpr char kLevelsFile[] = "testdata/command_levels.txt";
constexpr char kLevelsAdvice[] =
    "A released level must never change: during an upgrade, its replicas would differ. Give a new "
    "command a level that is not released yet, and list it under that level in "
    "pkg/exec/testdata/command_levels.txt. See \"Adding a command\" in CONTRIBUTING.md.";

std::vector<const redis::Command*> RowsWithSubcommands() {
  std::vector<const redis::Command*> rows(InternalCommands().begin(), InternalCommands().end());
  for (const redis::Command* command : redis::AllCommands()) {
    rows.push_back(command);
    for (const redis::Command& below : command->subcommands) rows.push_back(&below);
  }
  return rows;
}

// Both return lines such as "level 1: eval -3 noscript".
std::set<std::string> LevelsOfTable() {
  std::set<std::string> lines;
  for (const redis::Command* row : RowsWithSubcommands()) {
    lines.insert(fmt::format("level {}: {} {}{}{}", row->level, row->name, row->arity,
                             (row->flags & redis::kWrite) != 0 ? " write" : "",
                             (row->flags & redis::kNoScript) != 0 ? " noscript" : ""));
  }
  return lines;
}

std::set<std::string> LevelsOfFile() {
  std::set<std::string> lines;
  std::ifstream file(kLevelsFile);
  std::string level;
  for (std::string line; std::getline(file, line);) {
    if (line.starts_with("level ")) {
      level = line;
    } else if (!line.empty() && !line.starts_with('#')) {
      lines.insert(fmt::format("{}: {}", level, line));
    }
  }
  return lines;
}

TEST(CommandLevelsTest, EachLevelKeepsItsCommands) {
  const std::set<std::string> table = LevelsOfTable(), file = LevelsOfFile();
  ASSERT_FALSE(file.empty()) << "cannot read " << kLevelsFile;
  std::string differences;
  for (const std::string& line : table) {
    if (!file.contains(line)) differences += fmt::format("only in the table: {}\n", line);
  }
  for (const std::string& line : file) {
    if (!table.contains(line)) differences += fmt::format("only in the file: {}\n", line);
  }
  EXPECT_TRUE(differences.empty()) << differences << kLevelsAdvice;
}

TEST(CommandLevelsTest, NoSubcommandComesBeforeItsContainer) {
  for (const redis::Command* command : redis::AllCommands()) {
    for (const redis::Command& below : command->subcommands) {
      EXPECT_GE(below.level, command->level) << below.name;
    }
  }
}

TEST(CommandLevelsTest, AShardKnowsEachRowFromItsLevelOn) {
  TestShard shard(storage::NewMemoryEngine());
  for (const redis::Command* row : RowsWithSubcommands()) {
    std::string line(row->name);
    if (const size_t bar = line.find('|'); bar != line.npos) line[bar] = ' ';
    shard.set_level(row->level);
    EXPECT_THAT(shard(line), ::testing::Not(::testing::StartsWith("-ERR unknown "))) << line;
    if (row->level == kFirstLevel) continue;
    shard.set_level(row->level - 1);
    EXPECT_THAT(shard(line), ::testing::StartsWith("-ERR unknown ")) << line;
  }
}

// The last release with level 2 had neither MONITOR nor CLIENT KILL.
TEST(CommandLevelsTest, AScriptDoesNotKnowLaterCommandsOfProxies) {
  TestShard shard(storage::NewMemoryEngine());
  const std::vector<std::string> kill = {"EVAL", "return redis.pcall('client', 'kill', 'x').err",
                                         "0"};
  const std::vector<std::string> check = {
      "EVAL", "redis.acl_check_cmd('monitor') return redis.call('set', 'k', 1)", "0"};
  shard.set_level(kChunkLevel);
  EXPECT_THAT(shard.Run(kill), ::testing::HasSubstr("Unknown Redis command"));
  EXPECT_THAT(shard.Run(check), ::testing::HasSubstr("Invalid command"));
  EXPECT_EQ(shard("EXISTS k"), ":0\r\n");
  shard.set_level(kMoveLevel);
  EXPECT_THAT(shard.Run(kill), ::testing::HasSubstr("not allowed from script"));
  EXPECT_EQ(shard.Run(check), "+OK\r\n");
}

}  // namespace
}  // namespace kdb::exec
