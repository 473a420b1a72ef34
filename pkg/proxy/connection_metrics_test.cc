#include "pkg/proxy/connection_metrics.h"

#include <gtest/gtest.h>

namespace kdb::proxy {
namespace {

class ConnectionMetricsTest : public ::testing::Test {
 protected:
  using ByLabel = std::map<std::string, double>;

  // Each reply takes a quarter of a second.
  static void Answer(CommandStats& stats, std::string_view command, std::string_view reply) {
    stats.Note(stats.IndexOf(redis::FindByFullName(command)), {}, std::chrono::milliseconds(250),
               reply);
    stats.Publish();
  }
  ByLabel Series(std::string_view name) const {
    ByLabel series;
    for (const auto& family : registry_.prometheus()->Collect()) {
      if (family.name != name) continue;
      for (const auto& metric : family.metric) {
        series[metric.label.empty() ? "" : metric.label[0].value] = metric.counter.value;
      }
    }
    return series;
  }

  obs::Registry registry_;
  ConnectionMetrics metrics_{registry_};
  CommandStats stats_{metrics_};
};

// Prometheus sees no increase in the first sample of a series.
TEST_F(ConnectionMetricsTest, FailuresHaveSeriesBeforeTheFirstCommand) {
  EXPECT_EQ(Series("kdb_proxy_failed_commands_total"),
            (ByLabel{{"clusterdown", 0}, {"oom", 0}, {"timeout", 0}, {"unknown", 0}}));
}

TEST_F(ConnectionMetricsTest, FailuresLeaveOutTheMistakesOfClients) {
  for (const char* reply : {"-OOM a\r\n", "-OOM b\r\n", "-TIMEOUT a\r\n", "-UNKNOWN a\r\n",
                            "-CLUSTERDOWN a\r\n", "-WRONGTYPE a\r\n", "-OOMPH a\r\n", "+OOM\r\n"}) {
    Answer(stats_, "eval", reply);
  }
  EXPECT_EQ(Series("kdb_proxy_failed_commands_total"),
            (ByLabel{{"clusterdown", 1}, {"oom", 2}, {"timeout", 1}, {"unknown", 1}}));
  EXPECT_EQ(Series("kdb_proxy_error_replies_total"), (ByLabel{{"", 7}}));
}

TEST_F(ConnectionMetricsTest, ThreadsShareTheSeriesOfKnownCommandsThatWereUsed) {
  CommandStats other(metrics_);
  Answer(stats_, "set", "+OK\r\n");
  Answer(other, "set", "-ERR syntax error\r\n");
  Answer(other, "set", "-OOM a\r\n");
  Answer(other, "client|id", ":1\r\n");
  Answer(other, "invented", "-ERR unknown command\r\n");
  EXPECT_EQ(Series("kdb_proxy_command_calls_total"), (ByLabel{{"client|id", 1}, {"set", 2}}));
  EXPECT_EQ(Series("kdb_proxy_command_errors_total"), (ByLabel{{"client|id", 0}, {"set", 2}}));
  EXPECT_EQ(Series("kdb_proxy_command_seconds_total"),
            (ByLabel{{"client|id", 0.25}, {"set", 0.5}}));
}

TEST_F(ConnectionMetricsTest, HitsAndMissesSurviveResetStat) {
  Answer(stats_, "mget", "*2\r\n$1\r\na\r\n$-1\r\n");
  metrics_.usage.Reset();
  Answer(stats_, "get", "$-1\r\n");
  EXPECT_EQ(Series("kdb_proxy_keyspace_hits_total"), (ByLabel{{"", 1}}));
  EXPECT_EQ(Series("kdb_proxy_keyspace_misses_total"), (ByLabel{{"", 2}}));
}

}  // namespace
}  // namespace kdb::proxy
