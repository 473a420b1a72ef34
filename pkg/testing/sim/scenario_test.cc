#include "pkg/testing/sim/scenario.h"

#include <gtest/gtest.h>

#include "pkg/kv/sessions.h"

namespace kdb::sim {
namespace {

std::string ErrorOf(std::string_view text) {
  return std::string(Scenario::Parse(text).status().message());
}

// Else a fail-over answers -UNKNOWN where the group has thrown a reply away.
TEST(ScenarioTest, GroupsKeepTheRepliesOfAllBatchesInFlight) {
  EXPECT_LE(routing::RouterOptions().max_batches_in_flight, int{kv::kRepliesAlwaysKept});
}

TEST(ScenarioTest, TextKeepsEverySetting) {
  for (uint64_t seed = 0; seed < 200; ++seed) {
    Scenario scenario = Scenario::FromSeed(seed);
    if (seed % 3 == 1) scenario.only.emplace();
    if (seed % 3 == 2) scenario.only = {{0, seed, 1'000'000}};
    std::string text = scenario.ToText();
    absl::StatusOr<Scenario> parsed = Scenario::Parse(text);
    ASSERT_TRUE(parsed.ok()) << parsed.status();
    EXPECT_EQ(parsed->ToText(), text);
  }
}

TEST(ScenarioTest, TextReads) {
  // Settings that came later than a text have their defaults.
  absl::StatusOr<Scenario> scenario =
      Scenario::Parse("seed=18446744073709551615 faults=kill,clock only=3,5 gap=150ms think=1.5ms");
  ASSERT_TRUE(scenario.ok()) << scenario.status();
  EXPECT_EQ(scenario->seed, UINT64_MAX);
  EXPECT_EQ(scenario->faults, (std::vector<Fault>{Fault::kKill, Fault::kClock}));
  EXPECT_EQ(scenario->only, (std::set<uint64_t>{3, 5}));
  EXPECT_EQ(scenario->think, std::chrono::microseconds(1500));
  EXPECT_EQ(scenario->proxies, 1);
}

TEST(ScenarioTest, ASeedWithSettingsKeepsTheRest) {
  const Scenario seed = Scenario::FromSeed(5);
  absl::StatusOr<Scenario> scenario = seed.With("engine=rocks calls=7");
  ASSERT_TRUE(scenario.ok()) << scenario.status();
  EXPECT_EQ(scenario->engine, EngineKind::kRocks);
  EXPECT_EQ(scenario->calls, 7);
  scenario->engine = seed.engine;
  scenario->calls = seed.calls;
  EXPECT_EQ(scenario->ToText(), seed.ToText());
  EXPECT_EQ(seed.With("engine=disk").status().message(), "scenario: 'disk' is no value of engine");
}

TEST(ScenarioTest, ARescueDrawsOnlyWhatTheTextDoesNotName) {
  for (uint64_t seed = 0; seed < 50; ++seed) {
    const absl::StatusOr<Scenario> drawn = Scenario::FromSeed(seed).With("rescue=1 loss=lent");
    ASSERT_TRUE(drawn.ok()) << drawn.status();
    EXPECT_EQ(drawn->loss, LossAt::kLent);
    EXPECT_GE(drawn->shards, 2);
    EXPECT_EQ(Scenario::Parse(drawn->ToText()).value().ToText(), drawn->ToText());
  }
  EXPECT_EQ(ErrorOf("rescue=1 rollbacks=1"), "scenario: a rescue needs rollbacks=0");
  EXPECT_TRUE(ErrorOf("rescue=1 faults=clock").starts_with("scenario: a rescue needs"));
}

TEST(ScenarioTest, GraySeedsTakeEveryCourseAndAilment) {
  std::set<Course> courses;
  std::set<Ailment> ailments;
  for (uint64_t seed = 0; seed < 50; ++seed) {
    const Scenario drawn = Scenario::FromSeed(seed).With("gray=1").value();
    courses.insert(drawn.lasting.course);
    ailments.insert(drawn.lasting.ailment);
    EXPECT_EQ(Scenario::Parse(drawn.ToText()).value().ToText(), drawn.ToText());
    EXPECT_EQ(Scenario::FromSeed(seed).With("gray=1 course=dead-group").value().shards, 2);
  }
  EXPECT_EQ(courses.size(), std::size(kCourseNames));
  EXPECT_EQ(ailments.size(), std::size(kAilmentNames));
}

TEST(ScenarioTest, FreshSeedsTakeEveryClockCase) {
  std::set<ClockCase> cases;
  for (uint64_t seed = 2001; seed < 2200; ++seed) {
    const Scenario drawn = Scenario::FromSeed(seed);
    cases.insert(drawn.clock_case);
    EXPECT_TRUE(drawn.ttls);
    EXPECT_EQ(Scenario::Parse(drawn.ToText()).value().ToText(), drawn.ToText());
    EXPECT_EQ(drawn.With("clock-case=group-ahead").value().shards, 2);
    EXPECT_EQ(drawn.With("rescue=1").value().clock_case, ClockCase::kNone);
    EXPECT_EQ(drawn.With("gray=1").value().clock_case, ClockCase::kNone);
  }
  EXPECT_EQ(cases.size(), std::size(kClockCaseNames));
}

TEST(ScenarioTest, ACourseNeedsACertainCluster) {
  EXPECT_TRUE(ErrorOf("gray=1 faults=members").starts_with("scenario: gray needs"));
  EXPECT_EQ(ErrorOf("gray=1 course=two servers=1"),
            "scenario: this course needs 3 or more members");
  EXPECT_EQ(ErrorOf("gray=1 course=dead-group shards=1"),
            "scenario: this course needs 2 or more shards");
  EXPECT_EQ(ErrorOf("gray=1 rate=0"), "scenario: rate must not be 0");
}

TEST(ScenarioTest, BadTextIsRefused) {
  EXPECT_EQ(ErrorOf("seed"), "scenario: 'seed' is not NAME=VALUE");
  EXPECT_EQ(ErrorOf("seed=1 seed=2"), "scenario: 'seed=2' comes twice");
  EXPECT_EQ(ErrorOf("old-level=15"), "scenario: old-level must be below 15");
  EXPECT_EQ(ErrorOf("sed=1"), "scenario: there is no setting 'sed'");
  for (const char* word :
       {"seed=", "seed=-1", "seed=1x", "seed=18446744073709551616", "clients=x",
        "proxies=4294967297", "quiet=2", "gap=5", "gap=-1s", "gap=0.5ms", "gap=inf",
        "faults=", "faults=kill,", "faults=fire", "only=1,1", "only=1,,2", "only="}) {
    std::string_view text = word;
    size_t equals = text.find('=');
    EXPECT_EQ(ErrorOf(text), "scenario: '" + std::string(text.substr(equals + 1)) +
                                 "' is no value of " + std::string(text.substr(0, equals)));
  }
  for (const char* text : {"", "seed=1", "faults=kill gap=0s", "faults=kill gap=1s clients=0",
                           "faults=kill gap=1s delay=1us"}) {
    EXPECT_TRUE(ErrorOf(text).starts_with("scenario: metas, shards, servers, proxies,")) << text;
  }
}

}  // namespace
}  // namespace kdb::sim
