#include "pkg/testing/commands/command_drawer.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>

namespace kdb::testing {
namespace {

constexpr int64_t kNowMs = 1'700'000'000'000;

TEST(CommandDrawerTest, EveryRowThatRunsOnAShardHasAForm) {
  CommandDrawer drawer(1, {});
  for (const redis::Command* row : ShardRows()) {
    ASSERT_TRUE(drawer.HasForm(*row)) << "add a form for " << row->name << " to forms.txt";
    EXPECT_EQ(&RowOf(drawer.Draw(*row, kNowMs)), row) << row->name;
  }
}

TEST(CommandDrawerTest, TheSameSeedGivesTheSameCommands) {
  CommandDrawer one(7, {}), two(7, {});
  for (int i = 0; i < 1000; ++i) ASSERT_EQ(one.Next(kNowMs), two.Next(kNowMs));
}

TEST(CommandDrawerTest, AllKeysOfACommandHaveOneOfThePrefixes) {
  CommandDrawer drawer(2, {.prefixes = {"{x}", "{y}"}});
  std::set<std::string> names;
  for (int i = 0; i < 10'000; ++i) {
    if (i == 9000) drawer.KeepPrefix("{z}");
    const std::vector<std::string> args = drawer.Next(kNowMs);
    const std::vector<std::string_view> views(args.begin(), args.end());
    const redis::Command* row = nullptr;
    ASSERT_EQ(redis::Resolve(views, &row), absl::OkStatus());
    std::vector<int> positions;
    redis::KeyPositions(*row, views, &positions);
    for (const int position : positions) {
      const std::string prefix = args[position].substr(0, 3);
      ASSERT_TRUE(i < 9000 ? prefix == "{x}" || prefix == "{y}" : prefix == "{z}") << row->name;
      ASSERT_TRUE(args[positions[0]].starts_with(prefix)) << row->name;
      names.insert(args[position].substr(3));
    }
  }
  // Scripts make three more keys.
  EXPECT_LE(names.size() + 3, CommandDrawer::kKeysPerPrefix);
}

TEST(CommandDrawerTest, ScriptsDoNotCallWhatIsNotAllowed) {
  CommandDrawer drawer(3, {.allows = [](const redis::Command& row) { return row.name != "hset"; }});
  for (int i = 0; i < 10'000; ++i) ASSERT_EQ(std::ranges::count(drawer.Next(kNowMs), "hset"), 0);
}

TEST(ChaosFormsTest, AllPlaceholdersHaveValues) {
  CommandDrawer drawer(1, ChaosOptions());
  std::vector<std::string_view> forms = {
      "eval $relay 1 $K get $A",
      "$fillA; $fillB; $fillP; $fillH; $fillL; $fillS; $fillZ; $fillG; $fillT"};
  for (const std::string_view form : ChaosForms()) forms.push_back(form);
  for (const std::string_view form : forms) {
    for (const std::vector<std::string>& args : drawer.DrawSteps(form, kNowMs)) {
      const std::vector<std::string_view> views(args.begin(), args.end());
      const redis::Command* row = nullptr;
      EXPECT_EQ(redis::Resolve(views, &row), absl::OkStatus()) << form;
      for (const std::string& arg : args) EXPECT_EQ(arg.find('$'), arg.npos) << form;
    }
  }
}

TEST(ChaosFormsTest, FillCreatesTheFirstOfTwoDifferentKeys) {
  CommandDrawer drawer(1, ChaosOptions());
  for (int i = 0; i < 100; ++i) {
    const auto steps = drawer.DrawSteps("rename $Y $K; $fill", kNowMs);
    EXPECT_NE(steps[0][1], steps[0][2]);
    EXPECT_EQ(steps[0][2], steps[1][1]);
    EXPECT_TRUE(steps[0][1].starts_with("{%tag%}"));
  }
}

}  // namespace
}  // namespace kdb::testing
