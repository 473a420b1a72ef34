#include "pkg/base/size_text.h"

#include <gtest/gtest.h>

namespace kdb {
namespace {

TEST(SizeTextTest, TakesTheUnitsOfRedisAndKubernetes) {
  EXPECT_EQ(ParseSize("5G").value(), 5'000'000'000);
  for (const char* text : {"5Gi", "5GiB", "5gb", " 5 gib ", "5\u00a0GB", "5368709120"}) {
    EXPECT_EQ(ParseSize(text).value(), uint64_t{5} << 30) << text;
  }
  EXPECT_EQ(ParseSize("500mb").value(), 500 << 20);
  EXPECT_EQ(ParseSize("1.5 GB").value(), 1536 << 20);
  EXPECT_EQ(ParseSize("4.1M").value(), 4'100'000);
  EXPECT_EQ(ParseSize("0").value(), 0);
  EXPECT_EQ(ParseSize("0.1").value(), 1);
}

TEST(SizeTextTest, RefusesOtherTexts) {
  for (const char* text : {"", "GB", "-5G", "1,5G", "1.2.3G", "5Gx", "50%", "inf", "9999PiB"}) {
    EXPECT_TRUE(absl::IsInvalidArgument(ParseSize(text).status())) << text;
  }
}

TEST(SizeTextTest, ShowsAtMostTwoDecimals) {
  EXPECT_EQ(SizeText(1000), "1000 B");
  EXPECT_EQ(SizeText(1536), "1.5 KiB");
  EXPECT_EQ(SizeText(500 << 20), "500 MiB");
  EXPECT_EQ(SizeText(5'000'000'000), "4.66 GiB");
  EXPECT_EQ(SizeText(UINT64_MAX), "16384 PiB");
}

}  // namespace
}  // namespace kdb
