#include "operator/resources/metrics_text.h"

#include <gtest/gtest.h>

namespace kdb::resources {
namespace {

TEST(SampleOfTest, FindsASeriesByItsNameOrItsLabels) {
  const char* metrics = "# HELP lag 9\nlag_bytes 1\nlag{a=\"b} c\"} 2.5\nlag{a=\"d\"} 0\n";
  EXPECT_EQ(SampleOf(metrics, "lag", 10), 2.5);
  EXPECT_EQ(SampleOf(metrics, "lag{a=\"d\"}", 10), 0.0);
}

TEST(SampleOfTest, IgnoresATimestamp) { EXPECT_EQ(SampleOf("lag 2 7", "lag", 10), 2.0); }

TEST(SampleOfTest, RefusesUnusableValues) {
  for (const char* metrics : {"", "lag", "lag ", "lag{ 1", "lag NaN", "lag -1", "lag 10"}) {
    EXPECT_EQ(SampleOf(metrics, "lag", 10), std::nullopt) << metrics;
  }
}

}  // namespace
}  // namespace kdb::resources
