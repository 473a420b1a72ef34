#include "pkg/testing/sim/slot_history.h"

#include <gtest/gtest.h>

namespace kdb::sim {
namespace {

class SlotHistoryTest : public ::testing::Test {
 protected:
  using Time = SlotHistory::Time;

  SlotHistoryTest() {
    history_.Note(3, Time(10), {31});
    history_.Note(3, Time(20), {32});
    history_.Note(7, Time(30), {71});
  }

  std::string Compare(uint64_t slot3, uint64_t slot7, int from, int to) const {
    SlotDigests state{};
    state[3].all = slot3;
    state[7].all = slot7;
    return history_.Compare(state, Time(from), Time(to));
  }

  SlotHistory history_;
};

TEST_F(SlotHistoryTest, AnyMomentOfTheMarkFits) {
  EXPECT_EQ(Compare(31, 0, 15, 35), "");
  EXPECT_EQ(Compare(32, 0, 15, 35), "");
  EXPECT_EQ(Compare(32, 71, 15, 35), "");
}

TEST_F(SlotHistoryTest, AnEarlierOrALaterStateDoesNot) {
  EXPECT_EQ(Compare(31, 0, 20, 25), "slot 3 has records that it never had during the mark");
  EXPECT_EQ(Compare(32, 71, 20, 25), "slot 7 has records that it never had during the mark");
}

TEST_F(SlotHistoryTest, AWriteWithoutAnEarlierOneIsNoCut) {
  EXPECT_EQ(Compare(31, 71, 15, 35), "its slots are of different moments");
}

TEST_F(SlotHistoryTest, ALentSlotFitsAnyStateUntilItsReturn) {
  history_.Note(3, Time(40), {32}, {.whole = true});
  history_.Note(3, Time(50), {33});
  EXPECT_EQ(Compare(33, 71, 41, 45), "");
  EXPECT_EQ(Compare(32, 71, 50, 55), "slot 3 has records that it never had during the mark");
}

TEST_F(SlotHistoryTest, OnlyTheLockedKeyOfASlotFitsAnyState) {
  history_.Note(3, Time(40), {.all = 33, .keys = {{1, 10}, {2, 20}}}, {.keys = {1}});
  SlotDigests state{};
  state[7].all = 71;
  state[3] = {.all = 34, .keys = {{1, 11}, {2, 20}}};
  EXPECT_EQ(history_.Compare(state, Time(41), Time(45)), "");
  state[3].keys[2] = 21;
  EXPECT_EQ(history_.Compare(state, Time(41), Time(45)),
            "slot 3 has records that it never had during the mark");
}

}  // namespace
}  // namespace kdb::sim
