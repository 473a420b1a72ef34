// For tests: an archive, with helpers that write to one group and check what a restore gives.
#pragma once

#include <fmt/format.h>
#include <gmock/gmock.h>

#include <functional>
#include <string>

#include "pkg/backup/fake_cluster_test.h"
#include "pkg/backup/time_text.h"

namespace kdb::backup {

inline constexpr int64_t kHourMs = 3'600'000;

inline std::string NearestTimes(int64_t earlier_ms, int64_t later_ms) {
  return fmt::format("The nearest times that can be restored are {} and {}", FormatTime(earlier_ms),
                     FormatTime(later_ms));
}

inline std::string NearestTime(int64_t time_ms) {
  return "The nearest time that can be restored is " + FormatTime(time_ms);
}

class HistoryTest : public ArchiveFixture {
 protected:
  explicit HistoryTest(uint32_t level = kv::kApplyLevel) : ArchiveFixture(level) {}

  int64_t Now() const { return clock_.WallMillis(); }
  uint64_t End(uint64_t gid) { return cluster_.group(gid).log.size(); }
  static std::string KeyIn(uint64_t gid) {
    for (int i = 0; i < 100; ++i) {
      std::string key = fmt::format("k{}", i);
      if ((shard::SlotOf(key) < shard::kSlots / 2) == (gid == 1)) return key;
    }
    return "";
  }
  void Write(uint64_t gid, const std::string& value, int times = 1) {
    for (int i = 0; i < times; ++i) {
      clock_.Advance(std::chrono::milliseconds(1));
      EXPECT_EQ(cluster_.Run("SET " + KeyIn(gid) + " " + value), "+OK\r\n");
    }
  }
  std::string Refusal(const Choice& choice = {}) {
    return std::string(Restored(choice, 1).status().message());
  }
  ::testing::AssertionResult Gives(const Choice& choice, const Records& state) {
    const absl::StatusOr<Records> restored = Restored(choice, 1);
    if (!restored.ok()) return ::testing::AssertionFailure() << restored.status();
    if (*restored != state) return ::testing::AssertionFailure() << "it has other data";
    return ::testing::AssertionSuccess();
  }
  // Changes the marks of the newest object.
  void EditMarks(const std::function<void(backuppb::Mark&)>& edit) {
    const std::string name = Repository::NameOf(repository_.ListMarks().value().back());
    backuppb::Marks marks;
    ASSERT_TRUE(repository_.Read(name, &marks).ok());
    for (backuppb::Mark& mark : *marks.mutable_marks()) edit(mark);
    ASSERT_TRUE(repository_.Write(name, marks).ok());
  }
};

}  // namespace kdb::backup
