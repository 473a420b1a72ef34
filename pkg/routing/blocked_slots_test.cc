#include "pkg/routing/blocked_slots.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <vector>

namespace kdb::routing {
namespace {

class BlockedSlotsTest : public ::testing::Test {
 protected:
  using Code = wire::ResultCode;

  // Appends an op to the batch.
  ShardOp& Add(std::string_view command, const Slots& slots, std::string_view key = "k") {
    ShardOp& op = *batch_.ops.emplace_back(std::make_unique<ShardOp>());
    op.command = redis::FindCommand(command);
    op.args.Add(command);
    op.args.Add(key);
    op.slots = slots;
    return op;
  }
  void Plan(bool first = true) {
    blocked_.PlanResumes(batch_, first, [](const ShardOp&) { return false; });
  }
  void Answer(const std::vector<wire::Result>& of_lifts = {}) {
    blocked_.BeginAnswer(batch_, of_lifts);
  }
  // An earlier batch had one op on these slots, which was refused.
  void Refuse(const Slots& slots) {
    Answer();
    blocked_.NoteResult(Add("set", slots), Code::kFrozen);
    batch_.ops.clear();
  }
  bool IsBlocked(shard::Slot slot) const {
    ShardOp op;
    op.slots = {slot};
    return blocked_.Blocks(op);
  }

  BlockedSlots blocked_;
  WriteBatch batch_;
};

TEST_F(BlockedSlotsTest, ASlotIsBlockedFromARefusalUntilAReply) {
  Answer();
  EXPECT_FALSE(blocked_.NoteResult(Add("set", {1}), Code::kMoved));
  EXPECT_TRUE(blocked_.NoteResult(Add("set", {1, 2}), Code::kFrozen));
  EXPECT_FALSE(blocked_.deferring());
  EXPECT_TRUE(IsBlocked(2));
  EXPECT_FALSE(IsBlocked(3));
  Answer();
  blocked_.NoteResult(Add("set", {1}), Code::kReply);
  blocked_.NoteResult(Add("set", {2}), Code::kLate);
  EXPECT_FALSE(IsBlocked(1));
  EXPECT_TRUE(IsBlocked(2));
}

TEST_F(BlockedSlotsTest, OnlyTheFirstOpOfASlotInTheFirstBatchResumes) {
  Refuse({1});
  const ShardOp& first = Add("set", {1});
  const ShardOp& second = Add("set", {1});
  Plan();
  EXPECT_TRUE(first.resumes());
  EXPECT_FALSE(second.resumes());
  EXPECT_TRUE(batch_.resumes);
  Plan(/*first=*/false);
  EXPECT_FALSE(first.resumes());
  EXPECT_FALSE(batch_.resumes);
  blocked_.PlanResumes(batch_, /*first=*/true, /*must_wait=*/[](const ShardOp&) { return true; });
  EXPECT_FALSE(batch_.resumes);
}

TEST_F(BlockedSlotsTest, AnOpThatSharesASlotGetsALiftAndItsRefusalIsItsOwn) {
  Refuse({2});
  const ShardOp& first = Add("set", {1});
  const ShardOp& second = Add("mset", {1, 2});
  Plan();
  EXPECT_FALSE(second.resumes());
  EXPECT_THAT(batch_.lifts, ::testing::ElementsAre(2));
  Answer({{.code = Code::kFrozen}});
  blocked_.NoteResult(first, Code::kReply);
  EXPECT_FALSE(blocked_.NoteResult(second, Code::kFrozen));
}

TEST_F(BlockedSlotsTest, AScriptThatFollowsBlocksNoOtherSlot) {
  Refuse({1});
  blocked_.NoteResult(Add("eval", {1}), Code::kFrozen);
  EXPECT_FALSE(IsBlocked(2));
}

TEST_F(BlockedSlotsTest, AHeldWriteDefersTheRestAndNamesItsKey) {
  Answer();
  EXPECT_FALSE(blocked_.NoteResult(Add("set", {1}, "a"), Code::kHeld));
  EXPECT_TRUE(blocked_.NoteResult(Add("set", {2}, "b"), Code::kFrozen));
  EXPECT_TRUE(blocked_.deferring());
  EXPECT_TRUE(blocked_.WritesCopiedKey(Add("set", {1}, "a")));
  EXPECT_FALSE(blocked_.WritesCopiedKey(Add("set", {2}, "b")));
  EXPECT_TRUE(blocked_.EndDeferral());
  EXPECT_FALSE(blocked_.WritesCopiedKey(Add("set", {1}, "a")));
  EXPECT_FALSE(blocked_.EndDeferral());
}

TEST_F(BlockedSlotsTest, ALockMakesTheClientsTakeTurns) {
  Answer();
  blocked_.NoteResult(Add("set", {1}), Code::kLocked);
  EXPECT_FALSE(IsBlocked(2));
  EXPECT_TRUE(blocked_.EndDeferral());
}

}  // namespace
}  // namespace kdb::routing
