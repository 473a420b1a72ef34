#include "pkg/migrate/follow/spool.h"

#include <string>

#include "pkg/migrate/follow/fixture_test.h"

namespace kdb::migrate::follow {
namespace {

TEST(SpoolTest, KeepsTheOrderAndBoundsOnlyWhatWaits) {
  FakeRuntime runtime;
  Spool spool(runtime, 200);
  std::string appended, taken;
  for (char letter = 'a'; letter < 'e'; ++letter) {
    appended.append(200, letter);
    ASSERT_TRUE(spool.Append(std::string(200, letter)).ok());
    EXPECT_THAT(MessageOf(spool.Append("x")), HasSubstr("raise --max-spool"));
    while (taken.size() < appended.size()) ASSERT_TRUE(spool.Take(taken).value());
    EXPECT_FALSE(spool.Take(taken).value());
  }
  EXPECT_EQ(taken, appended);
  runtime.is_disk_full = true;
  EXPECT_THAT(MessageOf(spool.Append(std::string(50, 'x'))), HasSubstr("--scratch"));
}

}  // namespace
}  // namespace kdb::migrate::follow
