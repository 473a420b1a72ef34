#include "pkg/routing/order/client_order.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>
#include <utility>
#include <vector>

namespace kdb::routing {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class ClientOrderTest : public ::testing::Test {
 protected:
  static Footprint Reads(shard::Slot slot) { return {.slots = {slot}}; }
  static Footprint Stores(shard::Slot slot) {
    return {.slots = {slot}, .modifies = true, .stores = true};
  }
  static Footprint Pushes(shard::Slot slot) {
    return {.slots = {slot}, .modifies = true, .announces = true};
  }
  static Footprint Script(shard::Slot slot) {
    return {.slots = {slot}, .any_slot = true, .modifies = true, .stores = true};
  }
  static Way Log(uint64_t gid) { return {.gid = gid}; }

  Ticket& Send(Footprint footprint, const Way& way) {
    Ticket& ticket = tickets_.emplace_back();
    static_cast<Footprint&>(ticket) = std::move(footprint);
    ticket.number = tickets_.size();
    ways_.push_back(way);
    order_.Admit(ticket, way);
    return ticket;
  }
  // Returns the numbers of the ops that go once `ticket` has ended.
  std::vector<uint64_t> End(Ticket& ticket) {
    order_.End(ticket);
    std::vector<uint64_t> gone;
    while (Ticket* woken = order_.TakeWoken()) {
      ++wakes_;
      if (order_.Admit(*woken, ways_[woken->number - 1])) gone.push_back(woken->number);
    }
    return gone;
  }

  std::deque<Ticket> tickets_;
  std::vector<Way> ways_;
  ClientOrder order_;
  size_t wakes_ = 0;
};

TEST_F(ClientOrderTest, PlainCommandsAtDifferentGroupsOverlap) {
  Send(Stores(1), Log(1));
  EXPECT_EQ(Send(Stores(2), Log(2)).place, Place::kLogged);
}

TEST_F(ClientOrderTest, AnOpWithAnySlotTakesTurnsWithOtherGroups) {
  Ticket& first = Send(Stores(1), Log(1));
  Ticket& script = Send(Script(2), Log(2));
  Send(Stores(4), Log(2));
  Send(Stores(3), Log(1));
  EXPECT_THAT(End(first), ElementsAre(2, 3));
  EXPECT_THAT(End(script), ElementsAre(4));
}

TEST_F(ClientOrderTest, APushWaitsForDataAndLaterDataPassesIt) {
  Ticket& first = Send(Stores(1), Log(1));
  Send(Pushes(2), Log(2));
  EXPECT_EQ(Send(Stores(4), Log(2)).place, Place::kLogged);
  Ticket& third = Send(Stores(3), Log(1));
  Send(Pushes(2), Log(2));
  EXPECT_THAT(End(first), ElementsAre(2));
  EXPECT_THAT(End(third), ElementsAre(5));
}

TEST_F(ClientOrderTest, ARoundWaitsOnlyForItsSlots) {
  Ticket& other = Send(Stores(3), Log(1));
  Ticket& same = Send(Stores(1), Log(1));
  Ticket& round = Send({.slots = {1, 2}}, {.place = Place::kRound});
  Send(Stores(2), Log(2));
  EXPECT_THAT(End(same), ElementsAre(3));
  EXPECT_THAT(End(other), IsEmpty());
  EXPECT_THAT(End(round), ElementsAre(4));
}

TEST_F(ClientOrderTest, AnOpThatComesBackOutdatesThoseThatMeetIt) {
  const Way read{.place = Place::kReading, .gid = 1};
  Ticket& refused = Send(Reads(1), read);
  const Ticket& same = Send(Reads(1), read);
  const Ticket& other = Send(Reads(3), read);
  order_.Move(refused, Place::kParked);
  EXPECT_TRUE(order_.Overtakes(same));
  EXPECT_FALSE(order_.Overtakes(other));
  order_.Move(refused, Place::kDeferred);
  EXPECT_TRUE(order_.Overtakes(other));
}

TEST_F(ClientOrderTest, AChainNamesEachEarlierOpOnce) {
  EXPECT_THAT(order_.Chain(Send(Stores(1), Log(1))), IsEmpty());
  EXPECT_THAT(order_.Chain(Send(Stores(2), Log(1))), IsEmpty());
  EXPECT_THAT(order_.Chain(Send(Script(3), Log(1))), ElementsAre(1, 2));
  EXPECT_THAT(order_.Chain(Send(Stores(4), Log(1))), ElementsAre(3));
}

TEST_F(ClientOrderTest, AChainAlsoNamesAnOpThatWasPassed) {
  Ticket& round = Send({.slots = {1, 9}}, {.place = Place::kRound});
  const Ticket& passed = Send(Pushes(1), Log(1));
  order_.Chain(Send(Stores(2), Log(1)));
  EXPECT_THAT(order_.Chain(Send(Pushes(3), Log(1))), ElementsAre(2));
  End(round);
  order_.Chain(passed);
  EXPECT_THAT(order_.Chain(Send(Script(4), Log(1))), ElementsAre(1, 2, 3));
}

TEST_F(ClientOrderTest, AWriteThatHasTimedOutHoldsUpOnlyItsGroup) {
  order_.Move(Send(Stores(1), Log(1)), Place::kExpired, 1);
  EXPECT_EQ(Send(Pushes(2), Log(2)).place, Place::kLogged);
  EXPECT_EQ(Send(Reads(1), {.place = Place::kReading, .gid = 1}).place, Place::kTurn);
}

TEST_F(ClientOrderTest, EachOpOfALongPipelineWakesOnlyAFewTimes) {
  for (int i = 0; i < 10'000; ++i) {
    const auto slot = static_cast<shard::Slot>(i % 1000);
    const Footprint plain = i % 2 == 0 ? Stores(slot) : Pushes(slot);
    Send(i % 97 == 0 ? Script(slot) : plain, Log(slot % 3U + 1));
  }
  for (Ticket& ticket : tickets_) {
    ASSERT_EQ(ticket.place, Place::kLogged);
    End(ticket);
  }
  EXPECT_TRUE(order_.empty());
  EXPECT_LT(wakes_, 5 * tickets_.size());
}

}  // namespace
}  // namespace kdb::routing
