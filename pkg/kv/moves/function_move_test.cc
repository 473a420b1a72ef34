// Libraries of functions travel with moving slots.
#include <gtest/gtest.h>

#include "pkg/kv/moves/move_fixture_test.h"

namespace kdb::kv {
namespace {

class FunctionMoveTest : public MoveTest {
 protected:
  // Makes the function f return `number`.
  static std::string LoadNumber(TestGroup& group, int number) {
    const std::string code = "#!lua name=a\nredis.register_function('f', function() return " +
                             std::to_string(number) + " end)";
    wire::Op op;
    op.slots = {0};
    op.commands.push_back({"FUNCTION", "LOAD", "REPLACE", code});
    return group.Run(op);
  }
};

TEST_F(FunctionMoveTest, AGroupHasTheNewestLibrariesBeforeItServes) {
  LoadNumber(a_, 1);
  move_.Begin();
  move_.Pass();
  LoadNumber(a_, 2);
  move_.Freeze();
  move_.Complete();
  EXPECT_EQ(b_.Run("FCALL f 1 m"), ":2\r\n");
}

TEST_F(FunctionMoveTest, AMoveFromAGroupThatIsBehindUndoesNothing) {
  LoadNumber(a_, 1);
  move_.RunAll();
  a_.Run("FUNCTION FLUSH");
  TestAttempt{b_, a_, 11, {moving_}}.RunAll();
  EXPECT_EQ(a_.Run("FCALL f 1 m"), "-ERR Function not found\r\n");
}

TEST_F(FunctionMoveTest, TheRightToChangeLibrariesMovesWithSlotZero) {
  LoadNumber(a_, 1);
  TestAttempt first{a_, b_, 10, {0}};
  first.Begin();
  first.Freeze();
  EXPECT_EQ(LoadNumber(a_, 2), "frozen");
  first.Complete();
  EXPECT_EQ(LoadNumber(b_, 3), "$1\r\na\r\n");
  TestAttempt{b_, a_, 11, {0}}.RunAll();
  EXPECT_EQ(a_.Run("FCALL f 1 m"), ":3\r\n");
}

}  // namespace
}  // namespace kdb::kv
