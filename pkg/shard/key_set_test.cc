#include "pkg/shard/key_set.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kdb::shard {
namespace {

using ::testing::ElementsAre;

constexpr KeyId kInSlot1 = FirstKeyIdOf(1), kInSlot2 = FirstKeyIdOf(2);

TEST(KeySetTest, AnIdIsTheSlotAboveTheChecksum) {
  EXPECT_EQ(KeyIdOf("123456789"), KeyId{0x31c3 >> 4} << 32 | 0xe3069283);
}

TEST(KeySetTest, KeysOfOneSlotAreToldApart) {
  const Slot slot = SlotOf("t");
  const KeySet keys({KeyIdOf("{t}a"), KeyIdOf("{t}b"), KeyIdOf("{t}a")});
  EXPECT_EQ(keys.CountIn(slot), 2U);
  EXPECT_TRUE(keys.contains("{t}a", slot));
  EXPECT_FALSE(keys.contains("{t}c", slot));
}

TEST(KeySetTest, TheSlotsFollowEachChange) {
  KeySet keys({kInSlot2, kInSlot1 + 1});
  keys.Add(KeySet({kInSlot1, kInSlot2}));
  EXPECT_THAT(keys.ids(), ElementsAre(kInSlot1, kInSlot1 + 1, kInSlot2));
  const KeySet rest = keys.Without(KeySet({kInSlot1, kInSlot2}));
  EXPECT_EQ(rest, KeySet({kInSlot1 + 1}));
  EXPECT_EQ(keys.Where([](KeyId id) { return id == kInSlot1 + 1; }), rest);
  EXPECT_TRUE(keys.Intersects(rest));
  EXPECT_FALSE(rest.Intersects(KeySet({kInSlot1})));
}

TEST(KeySetTest, ParseRefusesDisorderAndUnknownSlots) {
  using Ids = std::vector<uint64_t>;
  EXPECT_EQ(KeySet::Parse(Ids{1, kInSlot2}), KeySet({1, kInSlot2}));
  EXPECT_FALSE(KeySet::Parse(Ids{2, 1}));
  EXPECT_FALSE(KeySet::Parse(Ids{1, 1}));
  EXPECT_FALSE(KeySet::Parse(Ids{FirstKeyIdOf(kSlots)}));
}

}  // namespace
}  // namespace kdb::shard
