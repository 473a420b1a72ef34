// Restores and exports of a moment at which expiry was held.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/backup/fake_cluster_test.h"
#include "pkg/backup/restore/fill.h"
#include "pkg/backup/restore/point_replay.h"
#include "pkg/backup/restore/rdb_export.h"

namespace kdb::backup {
namespace {

class HeldMomentTest : public BackupFixture {
 protected:
  HeldMomentTest() {
    cluster_.Run("SET gone v PX 10");
    cluster_.Run("SET held v PX 2000");
    clock_.Advance(std::chrono::seconds(1));
    Hold("7200");
    clock_.Advance(std::chrono::seconds(10));
  }

  void Hold(const std::string& seconds) {
    for (const uint64_t gid : {1, 2}) {
      FakeCluster::Group& group = cluster_.group(gid);
      wire::Op op;
      op.commands.push_back({"kdb.sethold", "for", seconds});
      wire::BatchBuilder batch;
      batch.AddOp(op);
      ++group.seq;
      cluster_.Log(gid, kv::EntryKind::kBatch, batch.Finish({group.session, group.seq, group.seq}));
    }
  }
  // Takes a backup, and restores it a day later into `target_`.
  FillPlan RestoreNextDay() {
    EXPECT_EQ(Create().status(), absl::OkStatus());
    clock_.Advance(std::chrono::hours(24));
    FillPlan plan;
    plan.now_ms = clock_.WallMillis();
    for (size_t slot = 0; slot < shard::kSlots; ++slot) plan.owners[slot] = 1 + slot % 3;
    EXPECT_EQ(Fill(repository_, Find().value(), replay_, target_, plan), absl::OkStatus());
    return plan;
  }

  FakeCluster target_{clock_, 3, /*serving=*/false};
};

TEST_F(HeldMomentTest, ARestoreHoldsForTheTimeThatWasLeft) {
  const FillPlan plan = RestoreNextDay();
  EXPECT_NEAR(static_cast<double>(plan.held_until_ms - plan.now_ms), 7'190'000, 10'000);
  for (const uint64_t gid : {1, 2, 3}) {
    EXPECT_GE(target_.group(gid).state->stats().hold.end_ms, plan.held_until_ms);
  }
  EXPECT_EQ(target_.Run("EXISTS held"), ":1\r\n");
  EXPECT_EQ(target_.Run("EXISTS gone"), ":0\r\n");
  clock_.Advance(std::chrono::hours(2));
  EXPECT_EQ(target_.Run("EXISTS held"), ":0\r\n");
}

TEST_F(HeldMomentTest, ARestoreHoldsForAnHourAtLeast) {
  Hold("30");
  const FillPlan plan = RestoreNextDay();
  EXPECT_EQ(plan.held_until_ms - plan.now_ms, 3'600'000);
}

TEST_F(HeldMomentTest, AReleasedHoldStaysReleased) {
  Hold("0");
  EXPECT_EQ(RestoreNextDay().held_until_ms, 0);
  EXPECT_EQ(target_.Run("EXISTS held"), ":0\r\n");
}

TEST_F(HeldMomentTest, AnExportHasTheHeldKeysAndCountsThem) {
  ASSERT_EQ(Create().status(), absl::OkStatus());
  const Point point = Find().value();
  std::string file;
  auto sink = [&file](std::string_view bytes) {
    file.append(bytes);
    return absl::OkStatus();
  };
  RdbExport rdb(sink, {.now_ms = point.mark.time_ms()});
  auto add = [&rdb](const GroupPoint&, const ReplayedGroup& state,
                    std::span<const shard::Slot> slots) {
    return rdb.AddSlots(state.engine(), slots);
  };
  ASSERT_EQ(ReplayPoint(repository_, point, replay_, add), absl::OkStatus());
  ASSERT_EQ(rdb.Finish(), absl::OkStatus());
  EXPECT_THAT(file, ::testing::HasSubstr("held"));
  EXPECT_THAT(file, ::testing::Not(::testing::HasSubstr("gone")));
  EXPECT_EQ(rdb.held_keys(), 1u);
}

}  // namespace
}  // namespace kdb::backup
