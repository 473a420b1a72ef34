#include "pkg/testing/sim/runner/process.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <map>

#include "pkg/base/check.h"

namespace kdb::sim {
namespace {

using ::testing::HasSubstr;
using ::testing::MatchesRegex;

// How a process ends, by seed.
enum Way : uint64_t { kWell, kProblem, kBroken, kLoops, kSleeps, kLeaks, kLeaves, kTalks };

Report Simulate(const Scenario& scenario) {
  switch (scenario.seed) {
    case kProblem:
      return {.problems = {"not \xff linearizable", "second"}};
    case kBroken:
      KDB_CHECK(scenario.seed == 0, "seed {}", scenario.seed);
      break;
    case kLoops:
      for (volatile bool forever = true; forever;) {
      }
      break;
    case kSleeps:
      while (true) pause();
    case kLeaks:
      std::atexit([] { _exit(23); });  // as the leak checker does
      break;
    case kLeaves:
      std::exit(0);  // NOLINT(concurrency-mt-unsafe): no other thread runs
    case kTalks:
      for (int line = 0; line < 10'000; ++line) fmt::print(stderr, "line {}\n", line);
      std::abort();
    default:
      break;
  }
  return {.trace_hash = UINT64_MAX, .calls = 10, .unknown = 2, .timeouts = 1};
}

std::map<uint64_t, Result> RunAll(const std::vector<uint64_t>& seeds,
                                  ProcessRunner::Limits limits = {}) {
  ProcessRunner runner(2, Simulate, limits);
  std::map<uint64_t, Result> results;
  size_t next = 0;
  runner.Run(
      [&]() -> std::optional<Scenario> {
        if (next == seeds.size()) return std::nullopt;
        Scenario scenario;
        scenario.seed = seeds[next++];
        return scenario;
      },
      [&](uint64_t number, Result result) {
        EXPECT_EQ(result.scenario.seed, seeds[number]);
        EXPECT_TRUE(results.emplace(seeds[number], std::move(result)).second);
      });
  return results;
}

TEST(ProcessRunnerTest, NamesHowEachEnds) {
  std::map<uint64_t, Result> results = RunAll({kBroken, kProblem, kLeaks, kLeaves, kWell});
  ASSERT_EQ(results.size(), 5u);
  EXPECT_FALSE(results[kWell].failed());
  EXPECT_EQ(results[kWell].report.trace_hash, UINT64_MAX);
  EXPECT_EQ(results[kWell].report.calls, 10u);
  EXPECT_TRUE(results[kProblem].failed());
  EXPECT_EQ(results[kProblem].Explain(), "not \uFFFD linearizable\nsecond");
  EXPECT_EQ(results[kProblem].Summary(), "not \uFFFD linearizable");
  EXPECT_TRUE(results[kBroken].failed());
  EXPECT_THAT(results[kBroken].Explain(), HasSubstr("signal 6"));
  EXPECT_THAT(results[kBroken].Explain(), HasSubstr("check failed: scenario.seed == 0: seed 2"));
  EXPECT_THAT(results[kBroken].Summary(), MatchesRegex("signal 6 .*: check failed: .* seed 2"));
  EXPECT_EQ(results[kLeaks].end, "exit status 23");
  EXPECT_EQ(results[kLeaks].Summary(), "exit status 23");
  EXPECT_EQ(results[kLeaves].end, "no report");
}

TEST(ProcessRunnerTest, KeepsBothEndsOfALongOutput) {
  Scenario scenario;
  scenario.seed = kTalks;
  const Result result = ProcessRunner(1, Simulate).RunOne(scenario);
  EXPECT_THAT(result.Summary(), MatchesRegex("signal 6 .*: line 0"));
  EXPECT_EQ(result.LastLines(2), "line 9998\nline 9999\n");
  EXPECT_EQ(result.LastLines(10'000), result.output);
  EXPECT_LT(result.output.size(), 20'000u);
}

TEST(ProcessRunnerTest, EndsThoseThatHang) {
  EXPECT_EQ(RunAll({kLoops}, {.cpu_seconds = 1})[kLoops].end, "hangs: no end after 1 s of CPU");
  EXPECT_EQ(RunAll({kSleeps}, {.seconds = 1})[kSleeps].end, "hangs: no end after 1 s");
}

}  // namespace
}  // namespace kdb::sim
