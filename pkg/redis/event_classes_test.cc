#include "pkg/redis/event_classes.h"

#include <gtest/gtest.h>

namespace kdb::redis {
namespace {

// The order is that of redis-server 7.0.15, which hides n beside A.
TEST(EventClassesTest, AreShownAsRedisShowsThem) {
  constexpr std::pair<std::string_view, std::string_view> kShown[] = {
      {"", ""},       {"KE", "KE"},       {"KEA", "AKE"}, {"Kg$", "g$K"}, {"KElshzxetd$g", "AKE"},
      {"KEn", "nKE"}, {"KEAmn", "AnKEm"}, {"KEm", "KEm"}, {"x", "x"},     {"AA", "A"},
  };
  for (const auto& [letters, shown] : kShown) {
    EXPECT_EQ(FormatEventClasses(ParseEventClasses(letters).value()), shown) << letters;
  }
  for (std::string_view bad : {"kea", "KEA!", "\"\""}) {
    EXPECT_FALSE(ParseEventClasses(bad).has_value()) << bad;
  }
}

}  // namespace
}  // namespace kdb::redis
