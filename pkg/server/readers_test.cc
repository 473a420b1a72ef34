#include "pkg/server/readers.h"

#include <gtest/gtest.h>

#include "pkg/testing/manual.h"

namespace kdb::server {
namespace {

class ReadersTest : public ::testing::Test {
 protected:
  void Post(std::string name, ReadKind kind = ReadKind::kOther) {
    readers_.Post([this, name = std::move(name)] { ran_ += name; }, kind);
  }

  testing::ManualExecutor first_, second_, raft_;
  Readers readers_{{&first_, &second_}, raft_};
  std::string ran_;
};

TEST_F(ReadersTest, NobodyWaitsBehindASlowReadWhileAnotherIsFree) {
  readers_.Post(
      [this] {
        ran_ += "slow";
        for (const char* name : {" a", " b", " c"}) {
          Post(name);
          first_.RunReady();
        }
        ran_ += " done";
      },
      ReadKind::kOther);
  second_.RunReady();
  EXPECT_EQ(ran_, "slow a b c done");
}

TEST_F(ReadersTest, WhatWaitsForAllRunsInOrder) {
  for (const char* name : {"a", "b", "c", "d"}) Post(name);
  first_.RunReady();
  EXPECT_EQ(ran_, "abcd");
  second_.RunReady();
  Post("e");
  first_.RunReady();
  second_.RunReady();
  EXPECT_EQ(ran_, "abcde");
}

TEST_F(ReadersTest, WalksLeaveAThreadToTheOthers) {
  readers_.Post(
      [this] {
        ran_ += "walk";
        Post(" next", ReadKind::kWalk);
        Post(" read");
        first_.RunReady();
        ran_ += " done";
      },
      ReadKind::kWalk);
  second_.RunReady();
  EXPECT_EQ(ran_, "walk read done next");
}

TEST_F(ReadersTest, ASlowDiskLeavesAThreadToTheOthers) {
  readers_.Post(
      [this] {
        Post(" cold", ReadKind::kSlowDisk);
        Post("cached");
        first_.RunReady();
        ran_ += " done";
      },
      ReadKind::kSlowDisk);
  second_.RunReady();
  EXPECT_EQ(ran_, "cached done cold");
}

TEST_F(ReadersTest, ColdReadsDoNotWaitForAWalk) {
  readers_.Post(
      [this] {
        Post(" cold", ReadKind::kSlowDisk);
        Post("cached");
        first_.RunReady();
        ran_ += " done";
      },
      ReadKind::kWalk);
  second_.RunReady();
  EXPECT_EQ(ran_, "cached cold done");
}

TEST_F(ReadersTest, TheRaftRoleDoesWhatIsQuick) {
  readers_.Post([this] { ran_ += "a"; }, ReadKind::kQuick);
  raft_.Post([this] { ran_ += " heartbeat"; });
  Post(" b", ReadKind::kQuick);
  first_.RunReady();
  second_.RunReady();
  EXPECT_EQ(ran_, "");
  raft_.RunReady();
  EXPECT_EQ(ran_, "a heartbeat b");
}

TEST_F(ReadersTest, ClosedTheyDropWhatWaits) {
  auto held = std::make_shared<int>(0);
  const auto kinds = {ReadKind::kQuick, ReadKind::kOther, ReadKind::kWalk, ReadKind::kSlowDisk};
  for (ReadKind kind : kinds) readers_.Post([held] { ++*held; }, kind);
  readers_.Close();
  for (ReadKind kind : kinds) readers_.Post([held] { ++*held; }, kind);
  EXPECT_EQ(held.use_count(), 1);
  for (testing::ManualExecutor* executor : {&first_, &second_, &raft_}) executor->RunReady();
  EXPECT_EQ(*held, 0);
}

TEST_F(ReadersTest, LargeReadsWaitUntilRepliesAreSentAndOthersGoOn) {
  Readers readers({&first_}, raft_, /*max_reply_bytes=*/1 << 20);
  const size_t usual = readers.room(ReadKind::kOther);
  Payload part = readers.Track(Payload(std::string(2 << 20, 'r'))).Slice(0, 1);
  EXPECT_EQ(readers.reply_bytes(), 2U << 20);
  EXPECT_LT(readers.room(ReadKind::kOther), usual);
  readers.Post([this] { ran_ += " large"; }, ReadKind::kLarge);
  readers.Post([this] { ran_ += "small"; }, ReadKind::kOther);
  first_.RunReady();
  EXPECT_EQ(ran_, "small");
  part = {};
  first_.RunReady();
  EXPECT_EQ(ran_, "small large");
  EXPECT_EQ(readers.room(ReadKind::kOther), usual);
}

TEST_F(ReadersTest, LargeReadsRunOneAtATime) {
  readers_.Post(
      [this] {
        Post(" second", ReadKind::kLarge);
        first_.RunReady();
        ran_ += "first";
      },
      ReadKind::kLarge);
  second_.RunReady();
  EXPECT_EQ(ran_, "first second");
}

}  // namespace
}  // namespace kdb::server
