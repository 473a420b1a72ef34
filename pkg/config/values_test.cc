#include "pkg/config/values.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/base/size_text.h"

namespace kdb::config {
namespace {

using std::chrono::milliseconds;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

template <typename T>
std::string ErrorOf(const absl::StatusOr<T>& value) {
  EXPECT_TRUE(absl::IsInvalidArgument(value.status())) << value.status();
  return std::string(value.status().message());
}

TEST(ValuesTest, Booleans) {
  for (const char* text : {"true", "True", "YES", "on", "1", " yes "}) {
    EXPECT_TRUE(ParseBool(text).value()) << text;
  }
  for (const char* text : {"false", "FALSE", "no", "Off", "0"}) {
    EXPECT_FALSE(ParseBool(text).value()) << text;
  }
  for (const char* text : {"", "2", "y", "enabled"}) EXPECT_FALSE(ParseBool(text).ok()) << text;
}

TEST(ValuesTest, Numbers) {
  EXPECT_EQ(ParseNumber(" 10000 ").value(), 10000U);
  EXPECT_EQ(ParseNumber("18446744073709551615").value(), UINT64_MAX);
  for (const char* text :
       {"10,000", "10.000", "10k", "1e4", "+1", "-1", "0x10", "", "18446744073709551616"}) {
    EXPECT_THAT(ErrorOf(ParseNumber(text)), HasSubstr("write digits only, as in 10000")) << text;
  }
}

TEST(ValuesTest, Percentages) {
  for (const char* text : {"85", "85%", "85 %"}) EXPECT_EQ(ParsePercent(text).value(), 85U) << text;
  for (const char* text : {"0.85", "85.5%", "%", "85%%"}) {
    EXPECT_THAT(ErrorOf(ParsePercent(text)), HasSubstr("write 85 for 85%")) << text;
  }
}

TEST(ValuesTest, Sizes) {
  for (const char* text : {"128MiB", "128 MiB", "128mib", "128Mi", "128\u00a0MiB", "0.125GiB",
                           "134217728", "134217728 bytes"}) {
    EXPECT_EQ(ParseSize(text).value(), 128U << 20) << text;
  }
  EXPECT_EQ(ParseSize("1.1KiB").value(), 1126U);
  EXPECT_EQ(ParseSize("1TiB").value(), 1ULL << 40);
}

TEST(ValuesTest, SizesCountAsInRedis) {
  EXPECT_EQ(ParseSize("128MB").value(), 128U << 20);
  EXPECT_EQ(ParseSize("64k").value(), 64'000U);
  EXPECT_EQ(ParseSize("1.5 gb").value(), 1536U << 20);
  EXPECT_EQ(ParseSize("1PiB").value(), 1ULL << 50);
  EXPECT_EQ(ParseSize("1 byte").value(), 1U);
  EXPECT_EQ(ParseSize("1.5").value(), 2U);
  for (const char* text : {"", "MiB", "MB", "-1MiB", "1MiB2", "1 2MiB", "1,5GiB", "1.2.3GiB",
                           "16777216TiB", "1x", "1xb"}) {
    EXPECT_THAT(ErrorOf(ParseSize(text)), HasSubstr("a size ")) << text;
  }
}

TEST(ValuesTest, Durations) {
  for (const char* text :
       {"90s", "90 s", "90S", "1.5m", "1m30s", "1m 30s", "1 minute 30 seconds", "90000ms"}) {
    EXPECT_EQ(ParseDuration(text).value(), milliseconds(90'000)) << text;
  }
  EXPECT_EQ(ParseDuration("1m").value(), milliseconds(60'000));
  EXPECT_EQ(ParseDuration("0.001s").value(), milliseconds(1));
  EXPECT_EQ(ParseDuration("7 days").value(), std::chrono::hours(168));
  EXPECT_EQ(ParseDuration("0").value(), milliseconds(0));
}

TEST(ValuesTest, DurationsThatAreNotClearAreRefused) {
  EXPECT_EQ(ErrorOf(ParseDuration("10")), "'10' has no unit: write 10s for seconds, or ms, m, h");
  for (const char* text : {"", "s", "1M", "1.5ms", "0.0001s", "1,5s", "10s5", "-1s", "10us", "1x",
                           "99999999999999999999s", "9999999999999h", "18446744073709551.9s"}) {
    EXPECT_THAT(ErrorOf(ParseDuration(text)), HasSubstr("is not a duration: write a number with"))
        << text;
  }
}

TEST(ValuesTest, Choices) {
  EXPECT_EQ(ParseChoice(" INFO ", {"info", "warn"}).value(), "info");
  EXPECT_EQ(ErrorOf(ParseChoice("warning", {"info", "warn"})),
            "'warning' is not one of info, warn");
}

TEST(ValuesTest, Lists) {
  for (const char* text :
       {"a:1,b:2", "a:1, b:2", " a:1 b:2 ", "a:1,\u00a0b:2", "a:1 ,b:2,", "a:1\n\tb:2\r\n"}) {
    EXPECT_THAT(SplitList(text), ElementsAre("a:1", "b:2")) << text;
  }
  EXPECT_THAT(SplitList(" , "), ElementsAre());
}

}  // namespace
}  // namespace kdb::config
