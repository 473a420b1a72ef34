#include "pkg/redis/parse_bits.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace kdb::redis {
namespace {

using Args = std::vector<std::string_view>;
using Step = BitFieldStep;

template <typename T>
std::string TextOf(const absl::StatusOr<T>& result) {
  return std::string(ErrorText(result.status()));
}

constexpr char kBadOffset[] = "ERR bit offset is not an integer or out of range";

TEST(BitOffset, LiesInTheLongestString) {
  EXPECT_EQ(*BitOffset("0", 10), 0u);
  EXPECT_EQ(*BitOffset("79", 10), 79u);
  for (const char* text : {"80", "-1", "", "x", "9223372036854775808", "01"}) {
    EXPECT_EQ(TextOf(BitOffset(text, 10)), kBadOffset) << text;
  }
}

TEST(ParseBitField, ReadsEveryStep) {
  const auto steps =
      ParseBitField(Args{"bitfield", "k", "get", "i8", "#2", "OVERFLOW", "sat", "SET", "u4", "7",
                         "-1", "overflow", "FAIL", "IncrBy", "i64", "0", "5"},
                    100, 100);
  ASSERT_TRUE(steps.ok());
  ASSERT_EQ(steps->size(), 3u);
  EXPECT_EQ((*steps)[0].kind, Step::Kind::kGet);
  EXPECT_TRUE((*steps)[0].is_signed);
  EXPECT_EQ((*steps)[0].offset, 16u);
  EXPECT_EQ((*steps)[1].overflow, Step::Overflow::kSaturate);
  EXPECT_EQ((*steps)[1].width, 4u);
  EXPECT_EQ((*steps)[1].operand, -1);
  EXPECT_EQ((*steps)[2].kind, Step::Kind::kIncrBy);
  EXPECT_EQ((*steps)[2].overflow, Step::Overflow::kFail);
}

// Redis lets the last field end behind the limit.
TEST(ParseBitField, NothingIsWrittenBehindTheLimit) {
  EXPECT_TRUE(ParseBitField(Args{"bitfield", "k", "GET", "u8", "79"}, 10, 10).ok());
  EXPECT_TRUE(ParseBitField(Args{"bitfield", "k", "SET", "u8", "72", "1"}, 10, 10).ok());
  EXPECT_EQ(TextOf(ParseBitField(Args{"bitfield", "k", "SET", "u8", "73", "1"}, 10, 10)),
            kBadOffset);
  EXPECT_EQ(
      TextOf(ParseBitField(Args{"bitfield", "k", "GET", "i64", "#288230376151711744"}, 10, 10)),
      kBadOffset);
}

}  // namespace
}  // namespace kdb::redis
