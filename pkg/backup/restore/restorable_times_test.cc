#include "pkg/backup/restore/restorable_times.h"

#include "pkg/backup/history_test.h"

namespace kdb::backup {
namespace {

class RestorableTimesTest : public HistoryTest {
 protected:
  std::vector<Window> Listed(const std::vector<Window>& windows) {
    std::vector<Window> listed =
        RestorableTimes(repository_, ReadInventory(repository_).value(), windows,
                        /*with_stale=*/false, NoProgress, &unreadable_)
            .value();
    for (const Window& window : listed) {
      EXPECT_EQ(Find({.at_ms = window.to_ms}).status(), absl::OkStatus());
      for (int64_t ms = window.from_ms; ms < window.to_ms; ms += 199)
        EXPECT_EQ(Find({.at_ms = ms}).status(), absl::OkStatus());
    }
    return listed;
  }

  std::vector<absl::Status> unreadable_;
};

TEST_F(RestorableTimesTest, ACalmArchiveIsOneRange) {
  const int64_t from_ms = Begin();
  Pass(4);
  Write(1, "between", 300);
  BackUp();
  Pass(4);
  EXPECT_THAT(Listed(Windows()), ::testing::ElementsAre(Window{from_ms, Now()}));
}

TEST_F(RestorableTimesTest, LeavesOutAFailoverAClockJumpAndASlotMigration) {
  const std::function<void()> events[] = {
      [&] { cluster_.Elect(1); }, [&] { cluster_.group(1).lag_ms -= 1500; },
      [&] { cluster_.Move(shard::SlotOf(KeyIn(1)) + 1, 1, 2); }};
  std::vector<Window> expected = {{Begin(), 0}};
  for (const auto& event : events) {
    Pass(2);
    expected.back().to_ms = Now();
    Write(1, "before");
    event();
    Write(1, "after", 5);
    Pass(1);
    expected.push_back({Now(), Now()});
  }
  EXPECT_EQ(Windows().size(), 1);
  EXPECT_EQ(Listed(Windows()), expected);
}

TEST_F(RestorableTimesTest, ASeriesOfFailoversIsOneGap) {
  Begin();
  Pass(2);
  for (int i = 0; i < 5; ++i) {
    cluster_.Elect(1);
    Pass(1);
  }
  EXPECT_EQ(Listed(Windows()).size(), 2);
}

TEST_F(RestorableTimesTest, LeavesOutTheTimesOfADamagedObject) {
  const int64_t from_ms = Begin();
  Pass(3);
  const int64_t whole_ms = Now();
  Pass(1);
  const std::string marks = Repository::NameOf(repository_.ListMarks().value().back());
  Pass(3);
  Damage(marks);
  EXPECT_THAT(Listed(Windows()),
              ::testing::ElementsAre(Window{from_ms, whole_ms}, Window{Now() - 2000, Now()}));
  EXPECT_THAT(unreadable_.at(0).ToString(), ::testing::HasSubstr(marks));
}

TEST_F(RestorableTimesTest, ReadsOnlyTheRecoveryPointsNearTheWindows) {
  Begin();
  Pass(60);
  const Inventory inventory = ReadInventory(repository_).value();
  const std::vector<Window> recent = {{Now() - 2500, Now()}};
  int requests = 0;
  store_.before = [&](std::string_view, std::string_view) {
    ++requests;
    return absl::OkStatus();
  };
  EXPECT_EQ(RestorableTimes(repository_, inventory, recent).value(), recent);
  EXPECT_LE(requests, 5);
  store_.before = [](std::string_view, std::string_view) { return absl::UnavailableError("away"); };
  EXPECT_TRUE(absl::IsUnavailable(RestorableTimes(repository_, inventory, recent).status()));
}

}  // namespace
}  // namespace kdb::backup
