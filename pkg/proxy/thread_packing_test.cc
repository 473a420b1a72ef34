#include "pkg/proxy/thread_packing.h"

#include <gtest/gtest.h>

namespace kdb::proxy {
namespace {

constexpr double kBusy = 0.9;

void NoteAll(ThreadPacking& packing, size_t threads, double load, int times) {
  for (int i = 0; i < times; ++i) {
    for (size_t thread = threads; thread-- > 0;) packing.Note(thread, load);
  }
}

TEST(ThreadPackingTest, OneThreadServesAllWhileItHasRoom) {
  ThreadPacking packing(3);
  NoteAll(packing, 3, ThreadPacking::kFull, 1000);
  EXPECT_EQ(packing.used(), 1u);
  for (uint64_t client = 0; client < 10; ++client) EXPECT_EQ(packing.ThreadOf(client), 0u);
}

TEST(ThreadPackingTest, TakesOneThreadMoreAtATimeWhileOneIsFull) {
  ThreadPacking packing(3);
  NoteAll(packing, 3, kBusy, ThreadPacking::kFullFor - 1);
  EXPECT_EQ(packing.used(), 1u);
  NoteAll(packing, 3, kBusy, 1);
  EXPECT_EQ(packing.used(), 2u);
  NoteAll(packing, 3, kBusy, ThreadPacking::kFullFor);
  EXPECT_EQ(packing.used(), 3u);
  NoteAll(packing, 3, kBusy, 10 * ThreadPacking::kFullFor);
  EXPECT_EQ(packing.used(), 3u);
  EXPECT_NE(packing.ThreadOf(1), packing.ThreadOf(2));
}

TEST(ThreadPackingTest, AShortPeakChangesNothing) {
  ThreadPacking packing(2);
  for (int i = 0; i < 100; ++i) {
    NoteAll(packing, 2, kBusy, ThreadPacking::kFullFor - 1);
    NoteAll(packing, 2, 0.1, 1);
  }
  EXPECT_EQ(packing.used(), 1u);
}

TEST(ThreadPackingTest, GivesAThreadUpWhenTheOthersKeepRoomWithoutIt) {
  ThreadPacking packing(2);
  NoteAll(packing, 2, kBusy, ThreadPacking::kFullFor);
  ASSERT_EQ(packing.used(), 2u);
  // As one thread had them, they would be beyond kRoomy.
  NoteAll(packing, 2, ThreadPacking::kRoomy * 0.6, 10 * ThreadPacking::kRoomyFor);
  EXPECT_EQ(packing.used(), 2u);
  NoteAll(packing, 2, ThreadPacking::kRoomy * 0.4, ThreadPacking::kRoomyFor - 1);
  EXPECT_EQ(packing.used(), 2u);
  NoteAll(packing, 2, ThreadPacking::kRoomy * 0.4, 1);
  EXPECT_EQ(packing.used(), 1u);
}

TEST(ThreadPackingTest, AClientIsPutApartOnlyWhileAThreadIsSpare) {
  ThreadPacking packing(2);
  EXPECT_EQ(packing.ThreadApart(4), 1u);
  NoteAll(packing, 2, kBusy, ThreadPacking::kFullFor);
  EXPECT_EQ(packing.ThreadApart(4), packing.ThreadOf(4));
}

}  // namespace
}  // namespace kdb::proxy
