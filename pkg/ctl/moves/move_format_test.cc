#include "pkg/ctl/moves/move_format.h"

#include <gmock/gmock.h>

#include <nlohmann/json.hpp>

#include "pkg/ctl/moves/move_test_util.h"

namespace kdb::ctl {
namespace {

using ::testing::HasSubstr;

TEST(MoveFormat, ListsMovesWithTheirWaits) {
  metapb::ListMovesReply reply = WithMove(WithMove(TwoGroups(1024), 512, 911), 5, 5, true);
  reply.mutable_moves(0)->mutable_progress()->set_keys_left(70000);
  reply.mutable_moves(0)->mutable_progress()->set_bytes_per_second(12'340'000);
  reply.mutable_moves(1)->mutable_progress()->set_waits_for("a leader\n");
  EXPECT_EQ(MovesText(reply),
            "PLAN    FROM  TO      SLOTS LEFT   KEYS LEFT    MB/S  STATE\n"
            "11      1     2       400 of 512       70000    12.3  moving\n"
            "11      1     2         1 of 512           0     0.0  cancelled; waiting for a "
            "leader\\x0a\n");
  const nlohmann::json first = MovesJson(reply)["moves"][0];
  EXPECT_EQ(first["slots"], "512-911");
  EXPECT_EQ(first["keys_left"], 70000);
  EXPECT_EQ(first["wait"], "NOTHING");
  EXPECT_EQ(MovesText(TwoGroups(512)), "no slots are moving\n");
}

TEST(MoveFormat, StatusShowsMovesAndLeavingGroups) {
  EXPECT_EQ(ScalingText(TwoGroups(512).catalog()), "");
  EXPECT_THAT(ScalingText(WithMove(TwoGroups(1024), 512, 611).catalog()),
              HasSubstr("from group 1 to group 2: 100 of 512 slots left"));
  const catalog::Catalog stuck = WithSecondLeaving(TwoGroups(1000)).catalog();
  EXPECT_THAT(ScalingText(stuck), HasSubstr("2 is LEAVING: it still owns 24 slots, and none is"));
  EXPECT_EQ(ScalingJson(stuck)["leaving"], nlohmann::json::array({2}));
  EXPECT_THAT(ScalingText(WithSecondLeaving(TwoGroups(1024)).catalog()), HasSubstr("it is empty"));
}

TEST(MoveFormat, APlanSaysThatAGroupIsRetiredForGood) {
  EXPECT_EQ(PlanText(*PlanFor(TwoGroups(512).catalog(), {1})),
            "Plan for group 1: move 512 slots\n"
            "  group 2 -> group 1: 512 slots (512-1023)\n"
            "Group 2 is left out: it is emptied and retired for good. Its id cannot be used "
            "again.\n");
}

TEST(MoveFormat, KeysInTheCheckStayText) {
  metapb::ListCrossSlotReply reply;
  reply.set_proxies(2);
  reply.set_period_ms(3'900'000);
  metapb::CrossSlotCount& count = *reply.add_counts();
  count.set_command("exec");
  count.set_atomic(true);
  count.set_needs_one_group(true);
  count.set_count(7);
  count.add_examples("cart:");
  count.add_examples("\x1b[2J\xff");
  const std::string text = CrossSlotText(reply);
  EXPECT_THAT(text, HasSubstr("in the last 1 h 5 min at 2 proxies"));
  EXPECT_THAT(text, HasSubstr(R"(7  fails            "cart:", "\x1b[2J\xff")"));
  EXPECT_THAT(text, HasSubstr("may be incomplete"));
  EXPECT_THAT(CrossSlotJson(reply).dump(), HasSubstr(R"(\\x1b[2J\\xff)"));
}

TEST(MoveFormat, PipelinesMayReorderAndDoNotFail) {
  metapb::ListCrossSlotReply reply;
  metapb::CrossSlotCount& count = *reply.add_counts();
  count.set_command("mset");
  EXPECT_THAT(CrossSlotText(reply), ::testing::Not(HasSubstr("strict-order")));
  EXPECT_EQ(CrossSlotJson(reply)["counts"][0]["may_reorder"], false);
  count.set_command("pipeline: write, write");
  EXPECT_THAT(CrossSlotText(reply), HasSubstr("0  may reorder"));
  EXPECT_THAT(CrossSlotText(reply), HasSubstr("strict-order"));
  EXPECT_EQ(CrossSlotJson(reply)["counts"][0]["may_reorder"], true);
  EXPECT_EQ(CrossSlotJson(reply)["counts"][0]["fails"], false);
}

TEST(MoveFormat, OnlyCommandsThatNeedOneGroupFail) {
  metapb::ListCrossSlotReply reply;
  metapb::CrossSlotCount& count = *reply.add_counts();
  count.set_atomic(true);
  reply.set_atomic_percent(40);
  reply.set_many_atomic(true);
  EXPECT_THAT(CrossSlotText(reply), HasSubstr("0  is slower"));
  EXPECT_THAT(CrossSlotText(reply), HasSubstr("Warning: up to 40 % of all commands"));
  for (const char* way_out : {"--only-databases", "hash tag", "databases 1 to 15"}) {
    EXPECT_THAT(CrossSlotText(reply), HasSubstr(way_out));
  }
  EXPECT_THAT(CrossSlotText(reply, /*database0_pinned=*/true),
              ::testing::Not(HasSubstr("Warning")));
  EXPECT_EQ(CrossSlotJson(reply)["counts"][0]["fails"], false);
  count.set_needs_one_group(true);
  EXPECT_THAT(CrossSlotText(reply), HasSubstr("0  fails"));
  EXPECT_THAT(CrossSlotText(reply), HasSubstr("outside transactions and scripts"));
}

TEST(MoveFormat, RoundsShowTheirPatternsAsText) {
  metapb::ListCrossSlotReply reply;
  EXPECT_THAT(RoundsText(reply), HasSubstr("No proxy has reported"));
  reply.set_proxies(1);
  reply.set_period_ms(3'900'000);
  reply.set_complete(true);
  reply.set_commands(90);
  reply.set_round_commands(8);
  metapb::RoundPattern& pattern = *reply.add_patterns();
  pattern.set_command("lmove");
  pattern.add_prefixes("queue:");
  pattern.add_prefixes("\xff");
  pattern.set_count(7);
  EXPECT_EQ(RoundsText(reply),
            "8 of 90 commands crossed groups, in the last 1 h 5 min at 1 proxy.\n"
            "  COMMAND             AT LEAST  KEYS BEGIN WITH\n"
            "  lmove                      7  \"queue:\", \"\\xff\"\n"
            "The table covers about the last four minutes. "
            "Keys with the same hash tag, as in {user:7}:cart, need no cross-shard transaction.\n");
  EXPECT_EQ(RoundsJson(reply)["patterns"][0]["prefixes"][1], "\\xff");
}

TEST(MoveFormat, NoReportIsNotTakenForNoCommands) {
  metapb::ListCrossSlotReply reply;
  reply.set_complete(true);
  EXPECT_THAT(CrossSlotText(reply), HasSubstr("No proxy has reported"));
  reply.set_proxies(1);
  EXPECT_THAT(CrossSlotText(reply), HasSubstr("at 1 proxy: none\n"));
}

}  // namespace
}  // namespace kdb::ctl
