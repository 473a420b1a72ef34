#include "pkg/routing/parts/merge.h"

#include <gtest/gtest.h>

#include "pkg/routing/parts/split_call.h"

namespace kdb::routing {
namespace {

std::string Merged(redis::Merge merge, uint32_t keys, std::vector<PartReply> parts) {
  Random random(1);
  return MergeReplies(merge, resp::Version::kResp2, keys, parts, random);
}

TEST(MergeTest, SumsIntegers) {
  EXPECT_EQ(Merged(redis::Merge::kSum, 3, {{{}, ":2\r\n"}, {{}, ":40\r\n"}}), ":42\r\n");
}

TEST(MergeTest, PutsElementsWhereTheirKeysWere) {
  EXPECT_EQ(Merged(redis::Merge::kInKeyOrder, 3,
                   {{{0, 2}, "*2\r\n$1\r\na\r\n$-1\r\n"}, {{1}, "*1\r\n$1\r\nb\r\n"}}),
            "*3\r\n$1\r\na\r\n$1\r\nb\r\n$-1\r\n");
}

TEST(MergeTest, JoinsArrays) {
  EXPECT_EQ(Merged(redis::Merge::kConcat, 0, {{{}, "*1\r\n$1\r\na\r\n"}, {{}, "*0\r\n"}}),
            "*1\r\n$1\r\na\r\n");
}

TEST(MergeTest, PicksAKeyWhereThereIsOne) {
  EXPECT_EQ(Merged(redis::Merge::kAnyNonNull, 0, {{{}, "$-1\r\n"}, {{}, "$1\r\na\r\n"}}),
            "$1\r\na\r\n");
  EXPECT_EQ(Merged(redis::Merge::kAnyNonNull, 0, {{{}, "$-1\r\n"}, {{}, "$-1\r\n"}}), "$-1\r\n");
}

TEST(MergeTest, AScriptExistsIfEveryGroupHasIt) {
  EXPECT_EQ(Merged(redis::Merge::kEachTrue, 0,
                   {{{}, "*3\r\n:1\r\n:0\r\n:1\r\n"}, {{}, "*3\r\n:1\r\n:1\r\n:0\r\n"}}),
            "*3\r\n:1\r\n:0\r\n:0\r\n");
  EXPECT_TRUE(Merged(redis::Merge::kEachTrue, 0, {{{}, "*1\r\n:1\r\n"}, {{}, "*0\r\n"}})
                  .starts_with("-ERR"));
}

TEST(MergeTest, RepliesThatDoNotFitAreAnError) {
  for (const char* odd : {"$1\r\na\r\n", "*2\r\n:1\r\n", "*1\r\n", "", "*-1\r\n", "*x\r\n"}) {
    EXPECT_TRUE(Merged(redis::Merge::kInKeyOrder, 1, {{{0}, odd}}).starts_with("-ERR")) << odd;
    EXPECT_TRUE(Merged(redis::Merge::kSum, 1, {{{0}, odd}}).starts_with("-ERR")) << odd;
  }
}

TEST(SplitCallTest, RepliesThatAreTooLargeTogetherBecomeAnError) {
  std::string reply;
  SplitCall call(*redis::FindCommand("mget"), resp::Version::kResp2, 2, /*max_bytes=*/15,
                 [&reply](std::string merged) { reply = std::move(merged); });
  const uint32_t first = call.AddPart({0}), second = call.AddPart({1});
  EXPECT_FALSE(call.End(first, "*1\r\n$1\r\na\r\n"));
  EXPECT_TRUE(call.End(second, "*1\r\n$1\r\nb\r\n"));
  Random random(1);
  call.Finish(random);
  EXPECT_TRUE(reply.starts_with("-ERR the reply would be too large")) << reply;
}

}  // namespace
}  // namespace kdb::routing
