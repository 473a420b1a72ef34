#include "pkg/base/sampler.h"

#include <gtest/gtest.h>

namespace kdb {
namespace {

TEST(SamplerTest, FewSamplesEstimateEachPlaceOfAPipelineAndRareEventsAreAllTaken) {
  Sampler sampler;
  Random random(1);
  double estimates[2] = {};
  int samples = 0;
  for (int second = 0; second < 40; ++second, sampler.Relax()) {
    for (int i = 0; i < 50'000; ++i) {
      const uint32_t weight = sampler.Draw(random);
      estimates[i % 2] += weight;
      if (weight != 0) ++samples;
    }
  }
  for (const double estimate : estimates) EXPECT_NEAR(estimate, 1e6, 5e4);
  EXPECT_LT(samples, 13'000);
  for (uint32_t i = 0; i < Sampler::kMostHalvings; ++i) sampler.Relax();
  for (int i = 0; i < 100; ++i) ASSERT_EQ(sampler.Draw(random), 1U);
}

}  // namespace
}  // namespace kdb
