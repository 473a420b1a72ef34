// A replica of the store, which gets the objects in any order.
#include "pkg/backup/complete_times.h"

#include <gmock/gmock.h>

#include <algorithm>

#include "absl/strings/match.h"
#include "pkg/backup/history_test.h"
#include "pkg/backup/restore/verify.h"

namespace kdb::backup {
namespace {

class ReplicatedStoreTest : public HistoryTest {
 protected:
  // Three backups, two changes of users, a move and a new group. Then the store is emptied.
  ReplicatedStoreTest() {
    Begin();
    for (int step = 0; step < 6; ++step) {
      Write(1, std::to_string(step));
      Write(2, std::to_string(step));
      if (step == 1 || step == 4) {
        cluster_.catalog.add_users()->set_name(fmt::format("user{}", step));
        user_changes_.push_back(Now() + 1000);
      }
      if (step == 2) cluster_.AddGroup();
      if (step == 3) cluster_.Move(shard::SlotOf(KeyIn(1)), 1, 3);
      Pass(3);
      if (step == 1 || step == 3) BackUp();
    }
    for (const store::Object& object : store_.Objects()) {
      objects_.emplace_back(object.name, store_.Get(object.name, SIZE_MAX).value());
    }
  }

  void Empty() {
    for (const auto& [name, content] : objects_) ASSERT_TRUE(store_.Delete(name).ok());
  }
  std::vector<Window> Complete() {
    return CompleteTimes::Read(repository_, ReadInventory(repository_).value())->Windows().value();
  }
  std::vector<std::string> Problems() {
    return VerifyObjects(repository_, ReadInventory(repository_).value()).value();
  }
  // Whether a restore finds all of the objects that it reads.
  bool HasObjects(const absl::StatusOr<Point>& point) {
    if (!point.ok()) return false;
    backuppb::Manifest used;
    for (const GroupPoint& group : point->groups) *used.add_groups() = group.backup;
    return CheckPieces(used, repository_.ListPieces().value()).ok();
  }
  void ExpectUsersOf(const Point& point) {
    const auto changes = std::ranges::upper_bound(user_changes_, point.mark.time_ms());
    EXPECT_EQ(point.catalog.users_size(), changes - user_changes_.begin());
  }

  void ExpectTheWindowsAreTrue(const std::vector<Window>& windows) {
    bool any_refused = false;
    const std::vector<Window> listed = Windows();
    const std::vector<MarkSpan> spans = repository_.ListMarks().value();
    for (const auto& [time_ms, state] : states_) {
      auto has = [ms = time_ms](const Window& each) {
        return each.from_ms <= ms && ms <= each.to_ms;
      };
      const absl::StatusOr<Point> point = Find({.at_ms = time_ms});
      const bool complete = std::ranges::any_of(windows, has);
      // As in any store, a time between two marks may be refused if slots moved between them.
      const bool in_move = absl::IsNotFound(point.status()) &&
                           absl::StrContains(point.status().message(), "slots at that time");
      // A window ends at a mark, so it may leave out some seconds whose marks have not arrived.
      auto marks = [ms = time_ms](const MarkSpan& each) {
        return each.first_ms <= ms && ms <= each.last_ms;
      };
      const bool has_mark = std::ranges::any_of(spans, marks);
      EXPECT_TRUE(complete ? HasObjects(point) || (in_move && !has_mark)
                           : !HasObjects(point) || !has_mark)
          << FormatTime(time_ms) << " " << point.status() << "\n"
          << DescribeWindows(windows);
      if (point.ok()) ExpectUsersOf(*point);
      any_refused |= !complete && std::ranges::any_of(listed, has);
    }
    EXPECT_TRUE(!any_refused || !Problems().empty());
  }
  // Returns whether the newest moment was refused with a time.
  bool ExpectTheNewestMomentOrItsTime(const std::vector<Window>& windows) {
    const absl::StatusOr<Point> point = Find();
    if (windows.empty()) {
      EXPECT_FALSE(HasObjects(point));
      return false;
    }
    const int64_t newest_ms = windows.back().to_ms;
    if (point.ok()) {
      EXPECT_EQ(point->mark.time_ms(), newest_ms);
    } else {
      EXPECT_THAT(std::string(point.status().message()),
                  ::testing::EndsWith(NearestTime(newest_ms)));
    }
    const Choice choice = point.ok() ? Choice() : Choice{.at_ms = newest_ms};
    EXPECT_TRUE(Gives(choice, std::prev(states_.upper_bound(newest_ms))->second));
    return !point.ok();
  }

  std::vector<std::pair<std::string, std::string>> objects_;
  std::vector<int64_t> user_changes_;  // the first mark that has each
};

TEST_F(ReplicatedStoreTest, EveryOrderOfArrivalGivesATrueStateOrNamesATime) {
  const std::vector<Window> all = Windows();
  int refusals = 0;
  for (uint64_t seed = 1; seed <= 30 && !HasFailure(); ++seed) {
    Random random(seed);
    Empty();
    auto order = objects_;
    for (size_t i = order.size(); i > 1; --i) std::swap(order[i - 1], order[random.Uniform(i)]);
    for (size_t i = 0; i < order.size(); ++i) {
      ASSERT_TRUE(store_.Put(order[i].first, order[i].second).ok());
      // With few objects nothing can be restored, so the later steps get most of the checks.
      if (random.Uniform(3 * i >= 2 * order.size() ? 3 : 20) != 0) continue;
      SCOPED_TRACE(fmt::format("seed {}, after {} objects", seed, i + 1));
      const std::vector<Window> windows = Complete();
      ExpectTheWindowsAreTrue(windows);
      refusals += ExpectTheNewestMomentOrItsTime(windows) ? 1 : 0;
    }
    EXPECT_EQ(Complete(), all);
    EXPECT_THAT(Problems(), ::testing::IsEmpty());
  }
  EXPECT_GT(refusals, 10);
}

TEST_F(ReplicatedStoreTest, EachObjectMayBeTheLastToArrive) {
  for (const auto& [name, content] : objects_) {
    SCOPED_TRACE(name);
    ASSERT_TRUE(store_.Delete(name).ok());
    const std::vector<Window> windows = Complete();
    ExpectTheWindowsAreTrue(windows);
    ExpectTheNewestMomentOrItsTime(windows);
    ASSERT_TRUE(store_.Put(name, content).ok());
  }
}

TEST_F(ReplicatedStoreTest, AManifestWithoutItsPiecesLeavesTheOlderBackupAsTheBase) {
  const std::vector<BackupSummary> backups = ReadInventory(repository_)->backups;
  for (const store::Object& piece : Objects("pieces/" + backups.back().id))
    ASSERT_TRUE(store_.Delete(piece.name).ok());
  EXPECT_EQ(Find()->backup_id, backups.at(1).id);
  EXPECT_TRUE(Gives({}, cluster_.Served()));
  EXPECT_THAT(CompleteTimes::Read(repository_, ReadInventory(repository_).value())->incomplete(),
              ::testing::ElementsAre(::testing::HasSubstr(backups.back().id + " is incomplete")));
}

TEST_F(ReplicatedStoreTest, MarksWithoutTheirUsersAreRefused) {
  const std::string users = Repository::UsersName(user_changes_.back());
  ASSERT_TRUE(repository_.Delete(users).ok());
  EXPECT_THAT(Refusal(), ::testing::HasSubstr(users + " is missing"));
}

}  // namespace
}  // namespace kdb::backup
