#include "cmd/process/proxy_sizes.h"

#include <gtest/gtest.h>

namespace kdb::process {
namespace {

TEST(ProxySizesTest, AreSharesOfALimit) {
  const ProxySizes sizes = ProxySizesFor({.bytes = 512 << 20, .limited = true});
  EXPECT_EQ(sizes.max_input_total, 81U << 20);
  EXPECT_EQ(sizes.max_queued, 64U << 20);
  EXPECT_EQ(sizes.max_output, 133U << 20);
  EXPECT_EQ(sizes.max_output_total, 204U << 20);
}

TEST(ProxySizesTest, DoNotDependOnTheMachine) {
  const ProxySizes sizes = ProxySizesFor({.bytes = 512 << 20, .limited = false});
  EXPECT_EQ(sizes.max_output, 256U << 20);
  EXPECT_EQ(sizes.max_output_total, 1U << 30);
}

}  // namespace
}  // namespace kdb::process
