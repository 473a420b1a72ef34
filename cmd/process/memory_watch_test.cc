#include "cmd/process/memory_watch.h"

#include <gtest/gtest.h>

namespace kdb::process {
namespace {

TEST(MemoryWatchTest, ExportsTheLimitAndTheUseFromTheStart) {
  obs::Registry metrics;
  const MemoryWatch watch({.bytes = 512 << 20, .limited = true}, metrics);
  EXPECT_EQ(metrics.AddGauge("kdb_memory_limit_bytes", "").Value(), 512 << 20);
  EXPECT_GT(metrics.AddGauge("kdb_memory_resident_bytes", "").Value(), 0);
}

}  // namespace
}  // namespace kdb::process
