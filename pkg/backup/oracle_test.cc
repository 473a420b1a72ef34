// Clients note when each write was acknowledged, while the archive is killed, clocks jump, members
// hang, slots move and the cluster is rolled back. An export of any time must then have what the
// cluster had at that time, or be refused. Each run depends only on its seed.
#include <fmt/format.h>
#include <gmock/gmock.h>

#include <array>
#include <map>
#include <sstream>
#include <string>

#include "pkg/backup/fake_cluster_test.h"
#include "pkg/backup/restore/point_replay.h"
#include "pkg/backup/restore/rdb_export.h"
#include "pkg/backup/restore/restorable_times.h"
#include "pkg/backup/time_text.h"
#include "pkg/base/status.h"
#include "pkg/testing/seeds.h"

namespace kdb::backup {
namespace {

constexpr int kOracleSeconds = 150;
constexpr int kOracleExports = 40;
constexpr size_t kOraclePairs = 6;
constexpr int64_t kOracleLatencyMs = 3;  // of a call, at most

// The value of both keys of each pair. A transaction writes them together.
using PairValues = std::array<std::string, kOraclePairs>;

std::string KeyOfPair(size_t pair, char side) { return fmt::format("{{pair{}}}{}", pair, side); }

// The file has a short string as its length and its bytes.
std::string ValueInRdb(const std::string& file, const std::string& key) {
  const size_t found = file.find(key);
  if (found == std::string::npos) return "";
  const size_t length = found + key.size();
  return file.substr(length + 1, static_cast<uint8_t>(file.at(length)));
}

class OracleTest : public ArchiveFixture, public ::testing::WithParamInterface<uint64_t> {
 protected:
  // The disks of all machines at one moment.
  struct Snapshot {
    std::array<uint64_t, 2> ends{};
    PairValues values;
    int moves = 0;
  };

  OracleTest() {
    cluster_.wait = [this](std::chrono::milliseconds time) { Serve(time.count()); };
    // The groups answer one after another, and the cluster does not wait for them.
    cluster_.before = [this](std::string_view method) {
      if (method == "Mark") Serve(static_cast<int64_t>(dice_.Uniform(kOracleLatencyMs + 1)));
      if (method == "Mark" && faults_ && dice_.OneIn(100)) MoveSlot();
      return absl::OkStatus();
    };
    Serve(1000);
    TakeSnapshot();
  }

  int64_t Now() const { return clock_.WallMillis(); }
  int64_t Between(int64_t least, int64_t most) {
    return least + static_cast<int64_t>(dice_.Uniform(most - least + 1));
  }
  uint64_t OwnerOf(size_t pair) {
    return cluster_.group(1).state->owned()[shard::SlotOf(KeyOfPair(pair, 'a'))] ? 1 : 2;
  }

  // Clients write about ten times a second.
  void Serve(int64_t ms) {
    for (; ms > 0; --ms) {
      clock_.Advance(std::chrono::milliseconds(1));
      if (!dice_.OneIn(100)) continue;
      const size_t pair = dice_.Uniform(kOraclePairs);
      const std::string value = fmt::format("v{}", ++writes_);
      ASSERT_EQ(cluster_.Transact({"SET " + KeyOfPair(pair, 'a') + " " + value,
                                   "SET " + KeyOfPair(pair, 'b') + " " + value}),
                "*2\r\n+OK\r\n+OK\r\n");
      values_[pair] = value;
      history_[Now()] = values_;
    }
  }

  void MoveSlot() {
    const size_t pair = dice_.Uniform(kOraclePairs);
    cluster_.Move(shard::SlotOf(KeyOfPair(pair, 'a')), OwnerOf(pair), 3 - OwnerOf(pair));
    ++moves_;
  }

  void TakeSnapshot() {
    snapshot_ = {{cluster_.group(1).log.size(), cluster_.group(2).log.size()}, values_, moves_};
  }

  // One group can go back alone only if no slot has moved since.
  void RollBack() {
    clock_.Advance(std::chrono::milliseconds(Between(200, 6000)));
    const uint64_t spared = moves_ == snapshot_.moves ? dice_.Uniform(3) : 0;
    for (const uint64_t gid : {1, 2}) {
      if (gid != spared) cluster_.RollBack(gid, snapshot_.ends[gid - 1]);
    }
    for (size_t pair = 0; pair < kOraclePairs; ++pair) {
      if (OwnerOf(pair) != spared) values_[pair] = snapshot_.values[pair];
    }
    history_[Now()] = values_;
    cluster_.hung.clear();
    TakeSnapshot();
    if (dice_.OneIn(2)) Serve(Between(0, 8000));  // it may overtake the archive
    if (dice_.OneIn(2)) Restart();
  }

  // A new leader's log time may be behind the clocks, but not behind the log.
  void HangLeader() {
    const uint64_t gid = 1 + dice_.Uniform(2);
    FakeCluster::Group& group = cluster_.group(gid);
    cluster_.hung = {fmt::format("{}.{}", gid, group.leader)};
    cluster_.Elect(gid);
    group.lag_ms = std::min<int64_t>(900, Now() - group.state->stats().log_time_ms);
  }

  void Fault() {
    switch (dice_.Uniform(7)) {
      case 0:
        Restart();
        return Serve(dice_.OneIn(2) ? Between(0, 2000) : Between(2000, 9000));
      case 1:
        own_clock_.ahead_ms = Between(2000, 3'600'000) * Between(-1, 1);
        return;
      case 2:
        return HangLeader();
      case 3:
        return MoveSlot();
      case 4:
        return TakeSnapshot();
      case 5:
        store_away_until_ms_ = Now() + Between(1000, 6000);
        return;
      default:
        if (dice_.OneIn(2)) RollBack();
    }
  }

  void RunArchive(int seconds) {
    store_.before = [this](std::string_view, std::string_view) {
      return Now() < store_away_until_ms_ ? absl::UnavailableError("away") : absl::OkStatus();
    };
    for (int second = 0; second < seconds; ++second) {
      Serve(1000);
      if (faults_ && dice_.OneIn(5)) Fault();
      if (dice_.OneIn(5)) cluster_.hung.clear();
      // A step fails only under faults, and the next one tries again.
      absl::Status status = archiver_->TakeMark();
      if (second % 2 == 0) status.Update(archiver_->Upload());
      const absl::StatusOr<std::string> why = archiver_->WhyBackUp();
      status.Update(why.status());
      if (!why.value_or("").empty() || dice_.OneIn(60)) status.Update(Create().status());
      ASSERT_TRUE(status.ok() || faults_) << status;
    }
    store_.before = nullptr;
  }

  absl::StatusOr<std::string> Export(const Point& point) {
    std::string file;
    auto sink = [&file](std::string_view bytes) {
      file += bytes;
      return absl::OkStatus();
    };
    RdbExport rdb(sink, {.now_ms = point.mark.time_ms()});
    auto add = [&rdb](const GroupPoint&, const ReplayedGroup& state,
                      std::span<const shard::Slot> slots) {
      return rdb.AddSlots(state.engine(), slots);
    };
    KDB_RETURN_IF_ERROR(ReplayPoint(repository_, point, replay_, add));
    KDB_RETURN_IF_ERROR(rdb.Finish());
    return file;
  }

  // The file has each write before `time_ms`, and none later than the calls of a mark take.
  void ExpectStateOf(int64_t time_ms, const std::string& file) {
    constexpr int64_t kLaterMs = 20 * kOracleLatencyMs;
    for (size_t pair = 0; pair < kOraclePairs; ++pair) {
      const std::string value = ValueInRdb(file, KeyOfPair(pair, 'a'));
      EXPECT_EQ(ValueInRdb(file, KeyOfPair(pair, 'b')), value) << "half a transaction";
      std::vector<std::string> right;
      for (auto it = std::prev(history_.lower_bound(time_ms));
           it != history_.upper_bound(time_ms + kLaterMs); ++it) {
        right.push_back(it->second[pair]);
      }
      EXPECT_THAT(right, ::testing::Contains(value)) << FormatTime(time_ms) << ", pair " << pair;
    }
  }

  // The times that a refusal names can be restored, and are right.
  void CheckNearestTimes(const std::string& refusal) {
    const size_t begin = refusal.find("The nearest time");
    ASSERT_NE(begin, std::string::npos) << refusal;
    std::istringstream words(refusal.substr(begin, refusal.find(". These", begin) - begin));
    for (std::string word; words >> word;) {
      if (!word.ends_with('Z')) continue;
      const int64_t time_ms = ParseTime(word).value();
      const absl::StatusOr<Point> point = Find({.at_ms = time_ms});
      ASSERT_TRUE(point.ok()) << refusal << "\n" << point.status();
      ExpectStateOf(time_ms, Export(*point).value());
    }
  }

  // Returns how many of the random times since `from_ms` were refused.
  int CheckExports(int64_t from_ms, int64_t to_ms) {
    int refused = 0;
    for (int i = 0; i < kOracleExports; ++i) {
      const int64_t time_ms = Between(from_ms, to_ms);
      const absl::StatusOr<Point> point = Find({.at_ms = time_ms});
      const absl::StatusOr<std::string> file = point.ok() ? Export(*point) : point.status();
      if (file.ok()) {
        ExpectStateOf(time_ms, *file);
      } else {
        ++refused;
        CheckNearestTimes(std::string(file.status().message()));
      }
    }
    return refused;
  }

  // A restore accepts the edges of each listed range, and random times in it.
  void CheckListedTimes(bool with_stale) {
    const Inventory inventory = ReadInventory(repository_).value();
    const std::vector<Window> listed =
        RestorableTimes(repository_, inventory, WindowsOf(inventory, with_stale), with_stale)
            .value();
    int64_t total_ms = 0;
    for (const auto [from_ms, to_ms] : listed) {
      total_ms += to_ms - from_ms;
      std::vector<int64_t> times = {from_ms, std::max(from_ms, to_ms - 1), to_ms};
      for (int64_t ms = from_ms + 1; ms < to_ms; ms += Between(1, 2000)) times.push_back(ms);
      PointFinder finder(repository_, inventory);
      for (const int64_t ms : times)
        EXPECT_EQ(finder.Find({.at_ms = ms, .allow_stale = with_stale}).status(), absl::OkStatus());
    }
    EXPECT_GT(total_ms, kOracleSeconds * 1000 / 2);
  }

  Random dice_{GetParam()};
  bool faults_ = false;
  int writes_ = 0;
  int moves_ = 0;
  int64_t store_away_until_ms_ = 0;
  PairValues values_;
  std::map<int64_t, PairValues> history_{{0, PairValues()}};  // from each time on
  Snapshot snapshot_;
};

TEST_P(OracleTest, AnExportHasWhatTheClusterHadOrIsRefused) {
  RunArchive(3);
  const int64_t from_ms = Now();
  faults_ = true;
  RunArchive(kOracleSeconds);
  const int64_t healed_ms = Now();
  faults_ = false;
  store_away_until_ms_ = 0;
  cluster_.hung.clear();
  RunArchive(6);
  const int64_t calm_ms = Now();
  RunArchive(5);

  const int refused = CheckExports(from_ms, healed_ms);
  RecordProperty("refused", refused);
  EXPECT_LE(refused, kOracleExports / 2);
  const Point newest = Find().value();
  EXPECT_GE(newest.mark.time_ms(), Now() - 1000);
  ExpectStateOf(newest.mark.time_ms(), Export(newest).value());
  EXPECT_EQ(CheckExports(calm_ms, newest.mark.time_ms()), 0);
  for (const bool with_stale : {false, true}) CheckListedTimes(with_stale);
}

constexpr uint64_t kOracleSeeds = 8;
INSTANTIATE_TEST_SUITE_P(Seed, OracleTest,
                         ::testing::Range(testing::SeedsToRun(kOracleSeeds).first,
                                          testing::SeedsToRun(kOracleSeeds).last + 1),
                         ::testing::PrintToStringParamName());

}  // namespace
}  // namespace kdb::backup
