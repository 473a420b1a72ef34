#include <gmock/gmock.h>
#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <string>

#include "pkg/proxy/commands/local_fixture_test.h"

namespace kdb::proxy {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

// Group 2 still reports slot 1, which group 1 owns now.
class SlotStatsTest : public LocalCommandTest {
 protected:
  SlotStatsTest() {
    info_.cluster_mode = true;
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(R"(
      catalog { slots { last: 1 gid: 1 } slots { first: 2 last: 1023 gid: 2 } }
      slot_stats { key: 1 value { slots { slot: 1 keys: 3 bytes: 40 cpu_us: 5 } } }
      slot_stats { key: 2 value { slots { slot: 1 keys: 99 } slots { slot: 2 cpu_us: 9 } } })",
                                                              &*catalog_.weights));
  }
  std::string Ask(const std::string& words) {
    return Run(acl::SplitRules("cluster slot-stats " + words));
  }
};

TEST_F(SlotStatsTest, GivesTheOwnersFiguresToTheFirstOfSixteenSlots) {
  EXPECT_THAT(
      Ask("slotsrange 16 17"),
      StartsWith("*2\r\n*2\r\n:16\r\n*6\r\n$9\r\nkey-count\r\n:3\r\n$12\r\nmemory-bytes\r\n:40\r\n"
                 "$8\r\ncpu-usec\r\n:5\r\n*2\r\n:17\r\n*6\r\n$9\r\nkey-count\r\n:0\r\n"));
  EXPECT_THAT(Ask("orderby KEY-COUNT"), StartsWith("*16384\r\n*2\r\n:16\r\n"));
  EXPECT_THAT(Ask("orderby cpu-usec limit 1"), StartsWith("*1\r\n*2\r\n:32\r\n"));
  EXPECT_THAT(Ask("orderby cpu-usec asc"), StartsWith("*16384\r\n*2\r\n:0\r\n"));
}

TEST_F(SlotStatsTest, NamesTheCauseOfMissingFigures) {
  catalog_.weights->mutable_slot_stats()->erase(2);
  EXPECT_THAT(Ask("slotsrange 0 0"), HasSubstr("shard group 2 has not reported"));
  catalog_.weights = absl::UnavailableError("no leader");
  EXPECT_THAT(Ask("slotsrange 0 0"), HasSubstr("from meta: no leader"));
}

}  // namespace
}  // namespace kdb::proxy
