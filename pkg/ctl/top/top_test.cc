#include "pkg/ctl/top/top.h"

#include <gmock/gmock.h>
#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "pkg/ctl/moves/move_test_util.h"
#include "pkg/ctl/top/top_view.h"

namespace kdb::ctl {
namespace {

using ::testing::HasSubstr;

// Group 2 still reports database 2, whose slot group 1 owns now.
metapb::ListWeightsReply WeightsOfTwoGroups() {
  metapb::ListWeightsReply reply;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(R"(
    groups { gid: 1 weight { measured_ms: 60000 total { keys: 5 bytes: 2048 }
      heavy { slot: 128 weight { keys: 5 bytes: 2048 } }
      databases { database: 2 weight { keys: 5 bytes: 2048 } } } }
    groups { gid: 2 weight { measured_ms: 60000 total { keys: 1 bytes: 1024 load_us: 25000 }
      heavy { slot: 640 weight { keys: 1 bytes: 1024 load_us: 25000 } }
      heavy { slot: 128 weight { keys: 5 } }
      databases { database: 2 weight { keys: 5 } } } }
    hot_keys { key: "a\033[2J\377" cut: true slot: 640 commands_per_second: 70 })",
                                                            &reply));
  *reply.mutable_catalog() = TwoGroups(512).catalog();
  return reply;
}

TEST(TopTest, APipeGetsOnePlainPage) {
  FakeTerminal terminal;
  ASSERT_TRUE(ShowTop([] { return WeightsOfTwoGroups(); }, Output::kText, {}, terminal).ok());
  EXPECT_EQ("\n" + terminal.out, R"(
GROUP           KEYS        SIZE      LOAD  SLOTS
1                  5       2 KiB    0.00 %  512
2                  1       1 KiB    2.50 %  512

DATABASE        KEYS        SIZE      LOAD  GROUPS
2                  5       2 KiB    0.00 %  1

SLOT            KEYS        SIZE      LOAD  GROUP  DATABASE
640                1       1 KiB    2.50 %  2      0
128                5       2 KiB    0.00 %  1      2

COMMANDS/S  DATABASE  SLOT  GROUP  HOT KEY
        70         0   640      2  a\x1b[2J\xff...
)");
}

TEST(TopTest, AnIdleClusterListsSlotsBySize) {
  metapb::ListWeightsReply reply = WeightsOfTwoGroups();
  metapb::GroupWeight& group = *reply.mutable_groups(1)->mutable_weight();
  group.mutable_total()->set_load_us(20);
  group.mutable_heavy(0)->mutable_weight()->set_load_us(20);
  EXPECT_EQ(nlohmann::json::parse(TopJson(reply, 1))["slots"][0]["slot"].dump(), "128");
}

TEST(TopTest, JsonHasNullsAndNotesForMissingFigures) {
  metapb::ListWeightsReply reply = WeightsOfTwoGroups();
  reply.mutable_groups()->RemoveLast();
  reply.mutable_groups(0)->clear_weight();
  reply.mutable_groups(0)->set_keys(7);
  reply.mutable_groups(0)->set_age_ms(9000);
  nlohmann::json json = nlohmann::json::parse(TopJson(reply, 10));
  EXPECT_EQ(json["groups"][0]["keys"].dump(), "7");
  EXPECT_TRUE(json["groups"][0].at("load_us").is_null() && json["groups"][1].at("keys").is_null());
  EXPECT_TRUE(json["hot_keys"][0].contains("key_base64"));
  for (const char* note :
       {"1 last reported 9 s ago", "1 shows only totals", "2 has not reported"}) {
    EXPECT_THAT(json["notes"].dump(), HasSubstr(note));
  }
}

TEST(TopTest, AScreenIsRedrawnWithinItsHeightAndOutlivesMeta) {
  FakeTerminal terminal;
  terminal.rows = 14;
  terminal.pauses = 2;
  int calls = 0;
  const auto source = [&]() -> absl::StatusOr<metapb::ListWeightsReply> {
    if (++calls > 2) return absl::UnavailableError("no leader");
    return WeightsOfTwoGroups();
  };
  ASSERT_TRUE(ShowTop(source, Output::kText, {}, terminal).ok());
  const std::string frame = terminal.out.substr(terminal.out.rfind("\x1b[H"));
  EXPECT_THAT(frame, HasSubstr("These figures are old: no leader"));
  EXPECT_THAT(frame, HasSubstr("HOT KEY"));
  EXPECT_EQ(std::ranges::count(frame, '\n'), 13);
  EXPECT_TRUE(absl::IsUnavailable(ShowTop(source, Output::kText, {}, terminal)));
}

}  // namespace
}  // namespace kdb::ctl
