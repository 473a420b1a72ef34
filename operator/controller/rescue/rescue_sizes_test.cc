// The new group of a quorum-loss recovery has room for the data of the lost group.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "operator/controller/rescue/rescue_fixture_test.h"

namespace kdb::controller {
namespace {

using ::testing::HasSubstr;

class RescueSizesTest : public RescueFixture {
 protected:
  // Only group 2 has grown.
  RescueSizesTest() {
    Begin(R"({"shards": {"count": 2, "balanceLeaders": false, "storage": {"maxSize": "90Gi"}}})");
    for (int i = 0; i < 3; ++i) {
      Patch(kube::kVolumeClaim, fmt::format("data-my-shard-2-{}", i),
            {{"spec", {{"resources", {{"requests", {{"storage", "40Gi"}}}}}}}});
    }
    Rounds(5);
  }
  std::string SizeOf(const std::string& pod) {
    return kube::TextAt(Get(kube::kVolumeClaim, "data-" + pod), "/spec/resources/requests/storage");
  }
};

TEST_F(RescueSizesTest, TheNewGroupBeginsAsLargeAsTheLostGroup) {
  LoseTwoVolumes(2);
  Accept();
  Rounds(1);
  EXPECT_EQ(SizeOf("my-shard-3-0"), "40Gi");
  Rounds(2);
  StartJobPod(kJob);
  JoinTarget(3);
  Abandon(2, 3);
  PlanFill();
  Pass();
  FinishRescue();
  Converge();
  EXPECT_EQ(SizeOf("my-shard-3-0"), "40Gi");
  EXPECT_EQ(SizeOf("my-shard-1-0"), "10Gi");
}

TEST_F(RescueSizesTest, TheSizeOutlastsAllVolumesOfTheLostGroup) {
  unschedulable_.insert("my-shard-2");
  for (int i = 0; i < 3; ++i) {
    Delete(kube::kPod, fmt::format("my-shard-2-{}", i));
    Delete(kube::kVolumeClaim, fmt::format("data-my-shard-2-{}", i));
  }
  Rounds(6);
  Restart();
  unschedulable_.clear();
  for (int i = 0; i < 3; ++i) Delete(kube::kPod, fmt::format("my-shard-2-{}", i));
  Rounds(4);
  EXPECT_EQ(SizeOf("my-shard-2-0"), "40Gi");
  Accept();
  Rounds(2);
  EXPECT_EQ(SizeOf("my-shard-3-0"), "40Gi");
}

TEST_F(RescueSizesTest, ARaisedSizeReachesTheNewGroupBeforeTheNextJob) {
  LoseTwoVolumes(2);
  AcceptAndRunJob();
  FailWith(kJob, "has room for 1 MiB below disk-warn");
  PatchSpec(R"({"shards": {"storage": {"size": "60Gi"}}})");
  Delete(kube::kJob, kJob);
  for (int i = 0; i < 8; ++i) {
    Pass();
    if (!JobUid().empty()) break;
    RunPods();
  }
  EXPECT_NE(JobUid(), "");
  EXPECT_EQ(kube::TextAt(Get(kube::kVolumeClaim, "data-my-shard-3-0"), "/status/capacity/storage"),
            "60Gi");
}

TEST_F(RescueSizesTest, AVolumeThatCannotGrowHoldsNoJobBack) {
  LoseTwoVolumes(2);
  AcceptAndRunJob();
  api_.refusals["data-my-shard-3-0"] = absl::PermissionDeniedError("the class must support resize");
  PatchSpec(R"({"shards": {"storage": {"size": "60Gi"}}})");
  Delete(kube::kJob, kJob);
  Rounds(6);
  EXPECT_EQ(SizeOf("my-shard-3-0"), "40Gi");
  EXPECT_NE(JobUid(), "");
}

TEST_F(RescueSizesTest, TheJobsScratchLimitCoversVolumesThatSomebodyElseHasGrown) {
  PatchSpec(R"({"shards": {"storage": {"maxSize": null}}})");
  LoseTwoVolumes(2);
  AcceptAndRunJob();
  EXPECT_THAT(PodTemplate(kube::kJob, kJob).dump(), HasSubstr("82944Mi"));  // 2 * 40Gi + 1Gi
}

}  // namespace
}  // namespace kdb::controller
