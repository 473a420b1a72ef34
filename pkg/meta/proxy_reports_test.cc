#include "pkg/meta/proxy_reports.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/testing/fake_clock.h"

namespace kdb::meta {
namespace {

class ProxyReportsTest : public ::testing::Test {
 protected:
  static metapb::ReportProxyRequest From(const std::string& proxy, uint64_t period_ms,
                                         uint64_t execs) {
    metapb::ReportProxyRequest report;
    report.set_proxy(proxy);
    report.set_period_ms(period_ms);
    metapb::CrossSlotCount& count = *report.add_counts();
    count.set_command("exec");
    count.set_atomic(true);
    count.set_count(execs);
    count.add_examples("user:");
    count.add_examples(proxy);
    return report;
  }

  static void AddPattern(const std::string& prefix, uint64_t count,
                         metapb::ReportProxyRequest& report) {
    metapb::RoundPattern& pattern = *report.add_patterns();
    pattern.set_command("exec");
    pattern.add_prefixes(prefix);
    pattern.set_count(count);
  }

  testing::SimLoop loop_{1};
  testing::FakeClock clock_{loop_, 0};
  ProxyReports reports_{clock_};
};

TEST_F(ProxyReportsTest, TellsAProxyWhenTheBestOtherProxyReachedEveryGroup) {
  for (const auto& [proxy, age] : {std::pair("a", 100u), {"b", 900u}, {"c", 500u}}) {
    metapb::ReportProxyRequest report = From(proxy, 1000, 0);
    report.set_reached_all_ms(age);
    ASSERT_EQ(reports_.Record(report), absl::OkStatus());
  }
  loop_.RunFor(std::chrono::seconds(2));
  EXPECT_EQ(reports_.ReplyTo("a").other_reached_all_ms(), 2500u);
  EXPECT_EQ(reports_.ReplyTo("b").other_reached_all_ms(), 2100u);

  ASSERT_EQ(reports_.Record(From("b", 3000, 0)), absl::OkStatus());
  ASSERT_EQ(reports_.Record(From("c", 3000, 0)), absl::OkStatus());
  EXPECT_FALSE(reports_.ReplyTo("a").has_other_reached_all_ms());
}

TEST_F(ProxyReportsTest, SumsTheNewestReportOfEachProxy) {
  for (const auto& report : {From("a", 5, 1), From("a", 10, 2), From("a", 5, 1), From("b", 7, 4)}) {
    ASSERT_TRUE(reports_.Record(report).ok());
  }
  const metapb::ListCrossSlotReply reply = reports_.List(1, {.undeclared_scripts = 3});
  EXPECT_EQ(reply.proxies(), 2u);
  EXPECT_EQ(reply.period_ms(), 10u);
  ASSERT_EQ(reply.counts_size(), 2);
  EXPECT_EQ(reply.counts(0).command(), "eval (undeclared keys)");
  EXPECT_TRUE(reply.counts(0).atomic());
  EXPECT_EQ(reply.counts(0).count(), 3u);
  EXPECT_EQ(reply.counts(1).count(), 6u);
  EXPECT_THAT(reply.counts(1).examples(), ::testing::ElementsAre("user:", "a", "b"));
}

TEST_F(ProxyReportsTest, OnlyScriptsOnWholeDatabasesNeedOneGroup) {
  const auto reply = reports_.List(1, {.undeclared_scripts = 3, .whole_database_calls = 1});
  ASSERT_EQ(reply.counts_size(), 2);
  EXPECT_FALSE(reply.counts(0).needs_one_group());
  EXPECT_EQ(reply.counts(1).command(), "eval (whole database)");
  EXPECT_TRUE(reply.counts(1).needs_one_group());
}

TEST_F(ProxyReportsTest, WarnsFromATenthOfEnoughCommands) {
  const auto judge = [&](uint64_t execs, uint64_t commands) {
    metapb::ReportProxyRequest report = From("a", 1, execs);
    report.set_commands(commands);
    EXPECT_TRUE(reports_.Record(report).ok());
    const metapb::ListCrossSlotReply reply = reports_.List(1, {});
    return std::pair(reply.atomic_percent(), reply.many_atomic());
  };
  EXPECT_EQ(judge(5, 0), std::pair(0u, false));
  EXPECT_EQ(judge(5, 10), std::pair(50u, false));
  EXPECT_EQ(judge(99, 1000), std::pair(9u, false));
  EXPECT_EQ(judge(100, 1000), std::pair(10u, true));
  EXPECT_EQ(judge(UINT64_MAX, 1000), std::pair(100u, true));
}

TEST_F(ProxyReportsTest, CommandsThatCanBeCutCountAsSlower) {
  metapb::ReportProxyRequest report = From("a", 1, 100);
  report.mutable_counts(0)->set_atomic(false);
  report.set_commands(1000);
  ASSERT_TRUE(reports_.Record(report).ok());
  EXPECT_TRUE(reports_.List(1, {}).many_atomic());
}

TEST_F(ProxyReportsTest, PipelinesAreListedButDoNotCountAsSlower) {
  metapb::ReportProxyRequest report = From("a", 1, 900);
  report.mutable_counts(0)->set_command("pipeline: write, write");
  report.mutable_counts(0)->set_atomic(false);
  report.set_commands(1000);
  ASSERT_TRUE(reports_.Record(report).ok());
  const metapb::ListCrossSlotReply reply = reports_.List(1, {});
  EXPECT_EQ(reply.counts_size(), 1);
  EXPECT_EQ(reply.atomic_percent(), 0u);
}

TEST_F(ProxyReportsTest, ListsTheMostFrequentPatternsOfAllProxies) {
  for (const std::string proxy : {"a", "b"}) {
    metapb::ReportProxyRequest report = From(proxy, 1, 1);
    report.set_round_commands(500);
    AddPattern("queue:", 4, report);
    AddPattern(proxy + std::string(1000, 'x'), 5, report);
    for (int i = 0; i < 100; ++i) AddPattern(proxy + std::to_string(i), 1, report);
    ASSERT_TRUE(reports_.Record(report).ok());
  }
  const metapb::ListCrossSlotReply reply = reports_.List(1, {});
  EXPECT_EQ(reply.round_commands(), 1000u);
  ASSERT_EQ(reply.patterns_size(), ProxyReports::kMaxPatterns);
  EXPECT_THAT(reply.patterns(0).prefixes(), ::testing::ElementsAre("queue:"));
  EXPECT_EQ(reply.patterns(0).count(), 8u);
  EXPECT_EQ(reply.patterns(1).prefixes(0).size(), ProxyReports::kMaxText);
}

TEST_F(ProxyReportsTest, ForgetsAProxyThatHasStopped) {
  ASSERT_TRUE(reports_.Record(From("a", 5, 1)).ok());
  loop_.RunFor(ProxyReports::kForgetAfter * 2);
  EXPECT_EQ(reports_.List(1, {}).counts_size(), 0);
}

TEST_F(ProxyReportsTest, IsCompleteAfterLeadingForAWhile) {
  reports_.StartLeading(2);
  EXPECT_FALSE(reports_.List(2, {}).complete());
  loop_.RunFor(ProxyReports::kHearAllWithin);
  EXPECT_TRUE(reports_.List(2, {}).complete());
  EXPECT_FALSE(reports_.List(3, {}).complete());
}

TEST_F(ProxyReportsTest, BoundsWhatItKeeps) {
  reports_.StartLeading(1);
  loop_.RunFor(ProxyReports::kHearAllWithin);
  EXPECT_TRUE(absl::IsInvalidArgument(reports_.Record(From("", 1, 1))));
  EXPECT_TRUE(absl::IsInvalidArgument(reports_.Record(From(std::string(1000, 'p'), 1, 1))));
  metapb::ReportProxyRequest wide = From("a", 1, 1);
  for (int i = 0; i < ProxyReports::kMaxCounts; ++i) wide.add_counts()->set_command("del");
  EXPECT_TRUE(absl::IsInvalidArgument(reports_.Record(wide)));
  for (size_t i = 0; i < ProxyReports::kMaxProxies; ++i) {
    ASSERT_TRUE(reports_.Record(From(std::to_string(i), 1, UINT64_MAX / 2)).ok());
  }
  EXPECT_TRUE(absl::IsResourceExhausted(reports_.Record(From("one more", 1, 1))));
  EXPECT_TRUE(reports_.Record(From("0", 2, 1)).ok());
  const metapb::ListCrossSlotReply reply = reports_.List(1, {});
  EXPECT_FALSE(reply.complete());
  EXPECT_EQ(reply.counts(0).count(), UINT64_MAX);
  EXPECT_EQ(reply.counts(0).examples_size(), ProxyReports::kMaxExamples);
}

TEST_F(ProxyReportsTest, SumsTheHotKeysOfRecentReportsByDatabase) {
  for (const std::string proxy : {"a", "b", "c"}) {
    metapb::ReportProxyRequest report = From(proxy, 5, 0);
    metapb::HotKey& hot = *report.add_hot_keys();
    hot.set_key("k");
    hot.set_database(proxy == "a" ? 1 : 2);
    hot.set_commands_per_second(10);
    report.add_hot_keys()->set_key(std::string(ProxyReports::kMaxText + 1, 'k'));
    ASSERT_TRUE(reports_.Record(report).ok());
  }
  metapb::ListWeightsReply fresh, late;
  reports_.FillHotKeys(fresh);
  EXPECT_EQ(fresh.ShortDebugString(),
            "hot_keys { database: 2 key: \"k\" commands_per_second: 20 } "
            "hot_keys { database: 1 key: \"k\" commands_per_second: 10 }");
  loop_.RunFor(2 * ProxyReports::kHearAllWithin);
  reports_.FillHotKeys(late);
  EXPECT_EQ(late.hot_keys_size(), 0);
}

TEST_F(ProxyReportsTest, NamesTheRunningProxiesThatMissAGroup) {
  reports_.StartLeading(1);
  const auto record = [&](const std::string& name, uint64_t uptime_ms, bool reached) {
    metapb::ReportProxyRequest report = From(name, uptime_ms, 0);
    report.set_host(name);
    if (reached) report.set_reached_all_ms(100);
    ASSERT_EQ(reports_.Record(report), absl::OkStatus());
  };
  record("cut off", 60'000, false);
  record("healthy", 60'000, true);
  record("starting", 500, false);
  const metapb::RunningProxies running = reports_.Running(1);
  ASSERT_EQ(running.all_size(), 3);
  for (const metapb::RunningProxy& proxy : running.all()) {
    EXPECT_EQ(proxy.misses_group(), proxy.host() == "cut off") << proxy.host();
  }
  EXPECT_FALSE(running.complete());
  loop_.RunFor(ProxyReports::kHearAllWithin + std::chrono::seconds(1));
  EXPECT_EQ(reports_.Running(1).all_size(), 0);
  EXPECT_TRUE(reports_.Running(1).complete());
}

}  // namespace
}  // namespace kdb::meta
