#include "operator/tasks/storage/claim_deletion.h"

#include <gtest/gtest.h>

#include "operator/kube/fake_api_test.h"
#include "operator/tasks/fake_database_test.h"
#include "operator/tasks/storage/claim_templates.h"

namespace kdb::tasks {
namespace {

// The API server has a change of a Pending PVC. The store has the change only if `is_seen`.
ClaimFate FateAfter(const kube::Json& change, bool is_seen, ClaimReason reason) {
  kube::FakeApi api;
  kube::Json claim{{"metadata", {{"name", "data"}, {"namespace", "shop"}}}};
  claim["status"]["phase"] = "Pending";
  const kube::Json before = api.Create(kube::kVolumeClaim, claim).value();
  const kube::Json after = api.Patch(kube::kVolumeClaim, "shop", "data", change).value();
  api::Cluster cluster;
  cluster.ns = "shop";
  const kube::Store store;
  FakeServers servers;
  FakeDatabase database(servers);
  Memory memory;
  Scope scope{cluster, cluster.pod_tls, cluster.image, cluster, cluster.stands_by,
              api,     store,           database,      memory,  {},
              0};
  const ClaimFate fate = DeleteClaim(scope, is_seen ? after : before, reason).value();
  const auto left = api.Get(kube::kVolumeClaim, "shop", "data");
  EXPECT_EQ(!left.ok() || kube::IsDeleting(*left), fate == ClaimFate::kDeleted);
  return fate;
}

kube::Json LostWrites() {
  return {{"metadata", {{"annotations", {{kLostWritesAnnotation, "true"}}}}}};
}

TEST(ClaimDeletionTest, EveryReasonDeletesAClaimWithoutData) {
  using enum ClaimReason;
  for (const auto reason :
       {kReplaced, kSurplus, kNeverBound, kGroupRetired, kScratch, kClusterDeleted}) {
    EXPECT_EQ(FateAfter(kube::Json::object(), true, reason), ClaimFate::kDeleted);
  }
}

TEST(ClaimDeletionTest, LostWritesGoOnlyWithTheCluster) {
  using enum ClaimReason;
  for (const auto reason : {kReplaced, kSurplus, kGroupRetired}) {
    EXPECT_EQ(FateAfter(LostWrites(), true, reason), ClaimFate::kHasLostWrites);
  }
  EXPECT_EQ(FateAfter(LostWrites(), true, kClusterDeleted), ClaimFate::kDeleted);
}

TEST(ClaimDeletionTest, AReplacementSeesLostWritesThatTheStoreLacks) {
  EXPECT_EQ(FateAfter(LostWrites(), false, ClaimReason::kReplaced), ClaimFate::kHasLostWrites);
}

TEST(ClaimDeletionTest, AClaimThatHasJustGotAVolumeStays) {
  EXPECT_EQ(FateAfter({{"spec", {{"volumeName", "new"}}}}, false, ClaimReason::kNeverBound),
            ClaimFate::kChanged);
}

}  // namespace
}  // namespace kdb::tasks
