#include "pkg/base/nearest_name.h"

#include <gtest/gtest.h>

namespace kdb {
namespace {

TEST(NearestNameTest, SuggestsOnlyANearName) {
  const std::vector<std::string> names = {"standalone", "status", "get", "--dry-run"};
  for (const char* typed : {"staus", "stauts", "STATUS", "stat", "statuses", "--status"}) {
    EXPECT_EQ(DidYouMean(typed, names), " (did you mean status?)") << typed;
  }
  EXPECT_EQ(DidYouMean("gte", names), " (did you mean get?)");
  EXPECT_EQ(DidYouMean("-dry_run", names), " (did you mean --dry-run?)");
  for (const char* typed : {"", "--", "s", "backup"}) EXPECT_EQ(DidYouMean(typed, names), "");
}

}  // namespace
}  // namespace kdb
