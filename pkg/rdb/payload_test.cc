#include "pkg/rdb/payload.h"

#include <gtest/gtest.h>

namespace kdb::rdb {
namespace {

// DUMP counts bytes() against its limits, so these numbers belong to the apply level.
TEST(PayloadEncoderTest, AnExpiryCountsSixteenBytes) {
  PayloadEncoder plain(Kind::kHash), expiring(Kind::kHash);
  plain.Add(Field{"name", "value"});
  expiring.Add(Field{"name", "value", 1});
  EXPECT_EQ(expiring.bytes() - plain.bytes(), 16u);
}

TEST(PayloadEncoderTest, APendingEntryCountsThirtyTwoBytes) {
  PayloadEncoder encoder(Kind::kStream);
  encoder.Add(Group{"group", {}});
  encoder.Add(Consumer{"consumer"});
  const size_t before = encoder.bytes();
  encoder.Add(Pending{});
  EXPECT_EQ(encoder.bytes() - before, 32u);
}

}  // namespace
}  // namespace kdb::rdb
