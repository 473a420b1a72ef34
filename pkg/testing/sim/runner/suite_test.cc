#include "pkg/testing/sim/runner/suite.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <nlohmann/json.hpp>

#include "pkg/testing/commands/command_drawer.h"
#include "pkg/testing/temporary_directory.h"

namespace kdb::sim {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

// Every tenth seed fails.
Report EveryTenthFails(const Scenario& scenario) {
  Report report{.calls = 100, .done = 95, .done_in_faults = 90};
  if (scenario.seed % 10 == 0) report.problems.push_back("seed " + std::to_string(scenario.seed));
  return report;
}

// The result line; the rest goes to `text`.
nlohmann::json Summary(const SuiteOptions& options, std::string* text = nullptr) {
  ::testing::internal::CaptureStdout();
  bool passed = RunSuite(ProcessRunner(2, EveryTenthFails), options);
  std::string out = ::testing::internal::GetCapturedStdout();
  size_t last_line = out.rfind('\n', out.size() - 2) + 1;
  auto result = nlohmann::json::parse(out.substr(last_line));
  EXPECT_EQ(passed, result["failed"] == 0);
  if (text != nullptr) *text = out.substr(0, last_line);
  return result;
}

TEST(SuiteTest, SumsUp) {
  EXPECT_EQ(Summary({.known = {Scenario::FromSeed(5)}, .first = 11, .seeds = 9}),
            nlohmann::json({{"runs", 10}, {"operations", 950}, {"failed", 0}}));
}

// Whether so many runs with this report pass; what they print goes to `text`.
bool Passes(const Report& report, const SuiteOptions& options, std::string* text = nullptr) {
  ::testing::internal::CaptureStdout();
  const bool passed = RunSuite(ProcessRunner(2, [&](const Scenario&) { return report; }), options);
  const std::string out = ::testing::internal::GetCapturedStdout();
  if (text != nullptr) *text = out;
  return passed;
}

TEST(SuiteTest, ManyRunsMustAnswerUnderFaults) {
  // Most answers came under faults, and yet few commands were answered then.
  const Report refusing{.done = 30, .done_in_faults = 30, .unknown = 10, .timeouts = 60};
  std::string text;
  EXPECT_TRUE(Passes(refusing, {.seeds = 5}));
  EXPECT_FALSE(Passes(refusing, {.seeds = 40}, &text));
  EXPECT_THAT(text, HasSubstr("1200 of 4000 commands were answered while faults went on"));
  EXPECT_FALSE(Passes({.done = 95, .done_in_faults = 0, .timeouts = 1}, {.seeds = 40}));
  EXPECT_TRUE(Passes({.done = 95, .done_in_faults = 60, .timeouts = 10}, {.seeds = 40}));
}

TEST(SuiteTest, ManyRunsMustCarryOutWhatTheyTry) {
  Report report{.done = 95, .done_in_faults = 90, .changes = 1, .transfers = 0, .snapshots = 1};
  std::string text;
  EXPECT_TRUE(Passes(report, {.seeds = 40}));
  EXPECT_TRUE(Passes(report, {.seeds = 5, .all_kinds = true}));
  EXPECT_FALSE(Passes(report, {.seeds = 40, .all_kinds = true}, &text));
  EXPECT_THAT(text, HasSubstr("was carried out: 40 changes of members, 0 transfers"));
  report.transfers = 1;
  EXPECT_TRUE(Passes(report, {.seeds = 40, .all_kinds = true}));
}

TEST(SuiteTest, EveryCommandMustSucceedInSomeRun) {
  Report report{.done = 95,
                .done_in_faults = 90,
                .changes = 1,
                .transfers = 1,
                .snapshots = 1,
                .moved_slots = 1,
                .cancels = 1,
                .retired = 1,
                .steps = 1,
                .held = 1,
                .decisions = 1,
                .holds = 1,
                .key_loans = 1,
                .slot_loans = 1,
                .tries_answered = 1,
                .tries_logged = 1};
  for (const redis::Command* row : testing::ShardRows()) report.rows.emplace(row->name);
  EXPECT_TRUE(Passes(report, {.seeds = 300, .all_kinds = true}));
  std::string text;
  report.tries_logged = 0;
  EXPECT_FALSE(Passes(report, {.seeds = 300, .all_kinds = true}, &text));
  EXPECT_THAT(text, HasSubstr("scripts did not take every way: 300 needed no log, 0 went"));
  report.tries_logged = 1;
  report.rows.erase("xgroup|create");
  EXPECT_FALSE(Passes(report, {.seeds = 300, .all_kinds = true}, &text));
  EXPECT_THAT(text, HasSubstr("these commands never succeeded: xgroup|create\""));
}

TEST(SuiteTest, RunsWhatIsDrawn) {
  const auto draw = [](uint64_t seed) { return Scenario::FromSeed(10 * seed); };
  EXPECT_EQ(Summary({.first = 1, .seeds = 2, .draw = draw})["failed"], 2);
}

TEST(SuiteTest, StopsAtTheFirstFailure) {
  std::string text;
  nlohmann::json result = Summary(
      {.first = 13, .seeds = 1000, .until_failure = true, .replay = "kdb-sim replay"}, &text);
  EXPECT_EQ(result["runs"], 8);
  EXPECT_EQ(result["what"], "seed 20");
  EXPECT_EQ(result["scenario"], Scenario::FromSeed(20).ToText());
  EXPECT_THAT(text, HasSubstr("\n  kdb-sim replay " + Scenario::FromSeed(20).ToText() + "\n"));
}

std::string Content(const std::string& path) {
  std::ifstream file(path);
  return {std::istreambuf_iterator<char>(file), {}};
}

TEST(SuiteTest, KeepsWhatFailed) {
  testing::TemporaryDirectory dir;
  const std::string path = dir / "seeds.txt";
  std::ofstream(path) << "# before\n";
  const std::string lines = "\n# seed 20\n" + Scenario::FromSeed(20).ToText() + "\n";
  // Seed 10 fails, too, but is in the list.
  SuiteOptions options{
      .known = {Scenario::FromSeed(10)}, .first = 11, .seeds = 10, .list = path, .keep = true};
  EXPECT_EQ(Summary(options)["failed"], 2);
  EXPECT_EQ(Content(path), "# before\n" + lines);

  std::string text;
  options.keep = false;
  Summary(options, &text);
  EXPECT_THAT(text, HasSubstr("known scenarios (--keep adds it):\n" + lines));
  EXPECT_EQ(Content(path), "# before\n" + lines) << "without being asked to";

  options.keep = true;
  options.known.push_back(Scenario::FromSeed(20));
  EXPECT_EQ(Summary(options)["failed"], 3);
  EXPECT_EQ(Content(path), "# before\n" + lines) << "twice";

  options.known.clear();
  options.list = dir / "none/seeds.txt";
  Summary(options, &text);
  EXPECT_THAT(text, HasSubstr("cannot write " + options.list + ": add to it\n" + lines));
}

TEST(SuiteTest, KeepsAllThatFailedAndTracesWhatItMinimised) {
  testing::TemporaryDirectory dir;
  const std::string path = dir / "seeds.txt";
  int traced = 0;
  Summary({.first = 1,
           .seeds = 50,
           .minimize = std::chrono::seconds(60),
           .trace = [&traced](const Scenario&) { ++traced; },
           .list = path,
           .keep = true});
  EXPECT_EQ(traced, 3);
  const absl::StatusOr<std::vector<Scenario>> kept = ReadScenarios(path);
  ASSERT_TRUE(kept.ok()) << kept.status();
  EXPECT_EQ(kept->size(), 5u);
}

TEST(SuiteTest, RecordsEachFailureBeforeTheNextRunStarts) {
  testing::TemporaryDirectory dir;
  const std::string path = dir / "failures.txt";
  const auto simulate = [&path](const Scenario& scenario) {
    if (scenario.seed == 1) {
      std::fputs("first\nlast", stderr);
      std::abort();
    }
    return Report{.problems = {Content(path).empty() ? "nothing recorded" : "recorded"}};
  };
  ::testing::internal::CaptureStdout();
  EXPECT_FALSE(RunSuite(ProcessRunner(1, simulate), {.first = 1, .seeds = 2, .failures = path}));
  ::testing::internal::GetCapturedStdout();
  EXPECT_THAT(Content(path), HasSubstr("\n# first\n# last\n" + Scenario::FromSeed(1).ToText() +
                                       "\n\n# recorded\n" + Scenario::FromSeed(2).ToText()));
  const absl::StatusOr<std::vector<Scenario>> recorded = ReadScenarios(path);
  ASSERT_TRUE(recorded.ok()) << recorded.status();
  EXPECT_EQ(recorded->size(), 2u);
}

TEST(SuiteTest, ReadsScenariosFromAFile) {
  testing::TemporaryDirectory dir;
  const std::string path = dir / "seeds.txt";
  const std::string text = Scenario::FromSeed(3).ToText();
  std::ofstream(path) << "# what it found\n" << text << "\n\n" << text << "  # twice\n";
  absl::StatusOr<std::vector<Scenario>> read = ReadScenarios(path);
  ASSERT_TRUE(read.ok()) << read.status();
  ASSERT_EQ(read->size(), 2u);
  EXPECT_EQ(read->back().ToText(), text);

  std::ofstream(path) << "\n\nseed=x\n";
  EXPECT_THAT(std::string(ReadScenarios(path).status().message()),
              StartsWith(path + ":3: scenario: 'x' is no value of seed"));
  EXPECT_EQ(ReadScenarios(dir / "none").status().code(), absl::StatusCode::kNotFound);
}

}  // namespace
}  // namespace kdb::sim
