#include "operator/kube/watcher.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "operator/kube/fake_api_test.h"
#include "pkg/testing/manual.h"

namespace kdb::kube {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::AllOf;
using ::testing::Ge;
using ::testing::Lt;
using ::testing::Optional;

struct WatcherTest : public ::testing::Test {
  WatcherTest() {
    for (const char* name : {"a", "b", "c", "d", "e"}) {
      EXPECT_TRUE(api.Create(kPod, {{"metadata", {{"name", name}, {"namespace", "ns"}}}}).ok());
    }
  }
  void EndWatchesWith(const absl::Status& status, seconds after = seconds(0)) {
    api.watch = [this, status, after] {
      clock.now += after;
      return status;
    };
  }

  FakeApi api;
  Store store;
  testing::ManualClock clock;
  obs::Registry metrics;
  obs::Gauge& failing = metrics.AddGauge("failing", "");
  Watcher watcher{{api, store, clock, failing, obs::NullLogger(), [](const Kind&, const Json&) {}},
                  kPod,
                  {},
                  Random(1)};
};

TEST_F(WatcherTest, ListsPageByPage) {
  api.page_size = 2;
  EXPECT_EQ(watcher.Step(), std::nullopt);
  EXPECT_TRUE(watcher.synced());
  EXPECT_EQ(store.All(kPod).size(), 5u);
  EXPECT_EQ(api.reads, 3);
}

TEST_F(WatcherTest, PausesLongerAfterEachErrorAndDoesNotListAgain) {
  EndWatchesWith(absl::UnavailableError("no answer"));
  for (const int least : {800, 1600, 3200, 6400, 12'800, 25'600, 30'000, 30'000}) {
    EXPECT_THAT(watcher.Step(),
                Optional(AllOf(Ge(milliseconds(least)), Lt(milliseconds(2 * least)))));
  }
  EXPECT_EQ(api.reads, 1);
  EXPECT_EQ(failing.Value(), 1);
  EndWatchesWith(absl::OkStatus(), seconds(290));
  EXPECT_EQ(watcher.Step(), milliseconds(0));
  EXPECT_EQ(failing.Value(), 0);
}

TEST_F(WatcherTest, PausesIfStreamsEndAtOnce) {
  EndWatchesWith(absl::OkStatus());
  EXPECT_THAT(watcher.Step(), Optional(Ge(milliseconds(800))));
}

TEST_F(WatcherTest, PausesAsLongAsTheServerAsks) {
  EndWatchesWith(WithRetryAfter(absl::ResourceExhaustedError("too many"), seconds(45)));
  EXPECT_EQ(watcher.Step(), seconds(45));
}

TEST_F(WatcherTest, ListsAgainWhenItsVersionIsTooOld) {
  EndWatchesWith(absl::OutOfRangeError("too old"));
  watcher.Step();
  ASSERT_TRUE(api.Delete(kPod, "ns", "a", {}).ok());
  watcher.Step();
  EXPECT_EQ(store.All(kPod).size(), 4u);
  EXPECT_EQ(failing.Value(), 0);
}

}  // namespace
}  // namespace kdb::kube
