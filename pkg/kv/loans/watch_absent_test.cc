// WATCH of an absent key, while its group deletes keys, lends them and changes its level.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "pkg/kv/loans/loan_fixture_test.h"

namespace kdb::kv {
namespace {

// Group 1 owns {a}, and lends it. Group 2 owns the other slots, and is the home.
class AbsentWatchTest : public ::testing::Test {
 protected:
  // How a transaction runs: at its keys' group, or at the home with locks.
  enum class Way : uint8_t { kLog, kKeyLocks, kSlotLocks, kRead };
  using Lines = std::vector<std::string_view>;

  static uint64_t Owner(shard::Slot slot) { return slot == shard::SlotOf("{a}") ? 1 : 2; }
  LoanGroup& GroupOf(std::string_view key) { return *groups_[Owner(shard::SlotOf(key)) - 1]; }

  void Start(uint32_t level) {
    for (const uint64_t gid : {1, 2}) {
      groups_[gid - 1].emplace(gid, ShardOptions(), Owner, level).header.may_throttle = true;
    }
  }
  void Pass(int64_t ms) {
    for (auto& group : groups_) group->log.now_ms += ms;
  }
  static void Raise(LoanGroup& group) {
    group.log.RaiseLevel(kParityLevel);
    group.Apply();
  }
  wire::Watch Watch(std::string_view key) {
    return {key, std::stoull(GroupOf(key).Read(fmt::format("kdb.watch {}", key)).substr(5))};
  }
  // `beside` runs while the locks are held.
  std::string Across(
      const wire::Op& op, Way way, const std::function<void()>& beside = [] {}) {
    auto send = [this](uint64_t gid, const wire::Op& each) {
      return std::string(groups_[gid - 1]->Reply(each));
    };
    TestRound round({2, groups_[1]->log.now_ms + 1000, 0, ++attempts_}, {op}, Owner, send);
    round.run.proxy_level = kKeyLockLevel;
    if (way == Way::kKeyLocks) round.LockKeys();
    EXPECT_EQ(round.Commit(), wire::LoanCode::kDone);
    beside();
    round.Finish();
    return LoanGroup::Text(wire::DecodeBatchReply(round.answer.results).value().results.at(0));
  }
  bool Holds(const wire::Watch& watch, Way way) {
    const wire::Op op = TransactionOp({}, {watch});
    LoanGroup& group = GroupOf(watch.key);
    const std::string reply = way == Way::kLog    ? group.Run(op)
                              : way == Way::kRead ? LoanGroup::Text(group.Read(op))
                                                  : Across(op, way);
    EXPECT_TRUE(reply == "*0\r\n" || reply == "*-1\r\n") << reply;
    return reply == "*0\r\n";
  }

  std::optional<LoanGroup> groups_[2];
  uint64_t attempts_ = 0;
};

TEST_F(AbsentWatchTest, ANeighborsDeletionAbortsNothing) {
  Start(kParityLevel);
  for (const std::string tag : {"{a}", "{h}"}) {
    const std::string key = tag + "new";
    LoanGroup& group = GroupOf(key);
    const wire::Watch watch = Watch(key);
    for (const std::string_view form :
         {"SET {}1 v", "DEL {}1", "RPUSH {}2 v", "LPOP {}2", "SET {}3 v PX 5"}) {
      group.Run(fmt::format(fmt::runtime(form), tag));
    }
    Pass(5);
    group.Expire();
    const std::string set = "SET " + tag + "4 v", del = "DEL " + tag + "4";
    Across(TransactionOp({set, del}), Way::kKeyLocks);
    for (const Way way : {Way::kLog, Way::kRead, Way::kKeyLocks}) {
      EXPECT_TRUE(Holds(watch, way)) << key << " " << static_cast<int>(way);
    }
  }
}

TEST_F(AbsentWatchTest, ADeletionBeforeTheFinalizationStillCounts) {
  Start(kParityLevel - 1);
  const wire::Watch watch = Watch("{a}k");
  GroupOf("{a}").Run(TransactionOp({"SET {a}k v", "DEL {a}k"}));
  for (const bool raised : {false, true}) {
    if (raised) Raise(GroupOf("{a}"));
    for (const Way way : {Way::kLog, Way::kRead, Way::kKeyLocks, Way::kSlotLocks}) {
      EXPECT_FALSE(Holds(watch, way)) << raised << " " << static_cast<int>(way);
    }
  }
}

// The counts and the newest deletion stay the same, so the outcome has no totals.
TEST_F(AbsentWatchTest, ARunThatReplacesAnExpiredKeyIsNoticed) {
  for (const Way way : {Way::kKeyLocks, Way::kSlotLocks}) {
    Start(kParityLevel);
    const wire::Watch watch = Watch("{a}k");
    GroupOf("{a}").Run(TransactionOp({"SET {a}k v PX 5", "SET {a}other v", "DEL {a}other"}));
    Pass(5);
    Across(TransactionOp({"DEL {a}k", "SET {a}other v PX 5000"}), way);
    EXPECT_FALSE(Holds(watch, Way::kLog)) << static_cast<int>(way);
  }
}

class AbsentWatchHistoryTest : public AbsentWatchTest {
 protected:
  struct Watcher {
    wire::Watch watch;
    bool changed = false;
    bool may_abort = false;  // for a cause that the manual names
  };
  static constexpr std::string_view kKeys[] = {"{a}0", "{a}1", "{a}2", "{a}3",
                                               "{h}0", "{h}1", "{h}2", "{h}3"};

  void Play(uint64_t seed) {
    random_ = Random(seed);
    watchers_.clear();
    Start(kParityLevel - static_cast<uint32_t>(seed % 2));
    for (int step = 0; step < 150; ++step) {
      const std::string_view key = kKeys[random_.Uniform(std::size(kKeys))];
      const uint64_t kind = random_.Uniform(40);
      if (kind == 0) Finalize(key);
      if (kind == 1) Flush(key);
      if (kind >= 2 && kind < 6) Pass(5);
      if (kind >= 6 && kind < 8) GroupOf(key).Expire();
      if (kind >= 8 && kind < 22) Write(key);
      if (kind >= 22 && kind < 30) Begin(key);
      if (kind >= 30 && !watchers_.empty()) End();
    }
  }

  int committed_ = 0;
  int noticed_ = 0;

 private:
  void Excuse(std::string_view prefix) {
    for (Watcher& each : watchers_) each.may_abort |= each.watch.key.starts_with(prefix);
  }
  void Finalize(std::string_view key) { Raise(GroupOf(key)); }
  void Flush(std::string_view key) {
    GroupOf(key).Run("FLUSHALL");
    Excuse(key.substr(0, 3));
  }
  std::string DrawLine(std::string_view key) {
    if (random_.OneIn(2)) return fmt::format("DEL {}", key);
    for (Watcher& each : watchers_) each.changed |= each.watch.key == key;
    return fmt::format("SET {} v{}", key, random_.OneIn(2) ? " PX 5" : "");
  }
  // Its transaction leaves the tag's last key to a command that runs beside the locks.
  void Write(std::string_view key) {
    const auto way = static_cast<Way>(random_.Uniform(3));
    const std::string_view tag = key.substr(0, 3);
    std::vector<std::string> lines;
    for (uint64_t left = 1 + random_.Uniform(3); left > 0; --left) {
      const std::string each = fmt::format("{}{}", tag, random_.Uniform(3));
      lines.push_back(DrawLine(each));
      if (way != Way::kLog && tag == "{a}") Excuse(way == Way::kKeyLocks ? each : tag);
    }
    const wire::Op op = TransactionOp(Lines(lines.begin(), lines.end()));
    auto beside = [&] {
      if (way == Way::kKeyLocks) GroupOf(key).Run(DrawLine(fmt::format("{}3", tag)));
    };
    const std::string reply = way == Way::kLog ? GroupOf(key).Run(op) : Across(op, way, beside);
    EXPECT_EQ(reply[0], '*') << reply;
  }
  void Begin(std::string_view key) {
    const wire::Watch watch = Watch(key);
    const bool is_older = GroupOf(key).stats().apply_level < kParityLevel;
    if (watch.rev % 2 == 1) watchers_.push_back({.watch = watch, .may_abort = is_older});
  }
  void End() {
    std::swap(watchers_[random_.Uniform(watchers_.size())], watchers_.back());
    const Watcher last = watchers_.back();
    watchers_.pop_back();
    const auto way = static_cast<Way>(random_.Uniform(4));
    const bool holds = Holds(last.watch, way);
    ++(holds ? committed_ : noticed_);
    if (last.changed) {
      EXPECT_FALSE(holds) << "it missed a change of " << last.watch.key;
    } else if (!last.may_abort && way != Way::kSlotLocks) {
      EXPECT_TRUE(holds) << "nobody wrote " << last.watch.key;
    }
  }

  Random random_{0};
  std::vector<Watcher> watchers_;
};

TEST_F(AbsentWatchHistoryTest, MissesNoChangeAndAbortsOnlyForACause) {
  for (uint64_t seed = 0; seed < 60 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    Play(seed);
  }
  EXPECT_GT(committed_, 100);
  EXPECT_GT(noticed_, 100);
}

}  // namespace
}  // namespace kdb::kv
