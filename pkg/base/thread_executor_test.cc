#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <vector>

#include "pkg/base/executor.h"

namespace kdb {
namespace {

constexpr std::chrono::hours kNeverInATest{24};

TEST(ThreadExecutor, AnEarlierTimerWakesTheThread) {
  std::vector<std::promise<void>> timers(300);  // the thread is asleep for most of them
  const std::unique_ptr<Executor> executor = NewThreadExecutor("test");
  executor->PostAfter(kNeverInATest, [] { FAIL(); });
  for (std::promise<void>& fired : timers) {
    executor->PostAfter(std::chrono::nanoseconds(1), [&fired] { fired.set_value(); });
    fired.get_future().wait();
  }
  EXPECT_EQ(executor->Backlog(), 0);
}

TEST(ThreadExecutor, ATimerThatMayBeEarlyRunsAfterTheNextTask) {
  std::vector<int> order;
  std::promise<void> fired;
  const std::unique_ptr<Executor> executor = NewThreadExecutor("test");
  executor->PostAfter(kNeverInATest / 2, [] { FAIL(); });
  executor->PostWithin(kNeverInATest, [&] {
    order.push_back(2);
    fired.set_value();
  });
  executor->Post([&] { order.push_back(1); });
  fired.get_future().wait();
  EXPECT_EQ(order, (std::vector{1, 2}));
}

TEST(ThreadExecutor, ATimerThatSetsItselfAgainRunsOnlyAfterOtherTasks) {
  std::vector<std::promise<void>> runs(100);
  size_t count = 0;
  std::function<void()> timer;
  {
    const std::unique_ptr<Executor> executor = NewThreadExecutor("test");
    timer = [&, &thread = *executor] {
      thread.PostWithin(kNeverInATest, timer);
      runs.at(count++).set_value();
    };
    executor->PostWithin(kNeverInATest, timer);
    for (std::promise<void>& ran : runs) {
      executor->Post([] {});
      ran.get_future().wait();
    }
  }
  EXPECT_EQ(count, runs.size());
}

TEST(ThreadExecutor, ATimerThatMayBeEarlyAlsoRunsWithoutOtherTasks) {
  std::promise<std::chrono::steady_clock::time_point> fired;
  const std::unique_ptr<Executor> executor = NewThreadExecutor("test");
  const auto due = std::chrono::steady_clock::now() + std::chrono::microseconds(100);
  executor->PostWithin(std::chrono::microseconds(100),
                       [&] { fired.set_value(std::chrono::steady_clock::now()); });
  EXPECT_GE(fired.get_future().get(), due);
}

}  // namespace
}  // namespace kdb
