#include "pkg/backup/requests.h"

#include <gtest/gtest.h>

#include <atomic>
#include <thread>

namespace kdb::backup {
namespace {

TEST(Requests, AWidthOfOneMakesEachRequestInNext) {
  Requests<std::thread::id> requests(1);
  int made = 0;
  for (int i = 0; i < 3; ++i) {
    requests.Add(0, [&] {
      ++made;
      return std::this_thread::get_id();
    });
  }
  EXPECT_EQ(made, 0);
  EXPECT_EQ(requests.Next(), std::this_thread::get_id());
  EXPECT_EQ(made, 1);
}

TEST(Requests, ResultsComeInTheOrderOfTheRequests) {
  Requests<int> requests(4);
  for (int i = 0; i < 20; ++i) requests.Add(0, [i] { return i; });
  for (int i = 0; i < 20; ++i) EXPECT_EQ(requests.Next(), i);
  EXPECT_TRUE(requests.empty());
}

TEST(Requests, WidthAndMemoryLimitWhatBegins) {
  auto begun = [](uint64_t bytes) {
    std::atomic<int> count = 0;
    {
      Requests<int> requests(8);
      for (int i = 0; i < 20; ++i) requests.Add(bytes, [&] { return ++count; });
      EXPECT_FALSE(requests.HasRoom(0));
    }
    return count.load();
  };
  EXPECT_EQ(begun(1), 8);
  EXPECT_EQ(begun(kMaxBytesUnderWay / 3), 3);
  EXPECT_EQ(begun(2 * kMaxBytesUnderWay), 1);
}

}  // namespace
}  // namespace kdb::backup
