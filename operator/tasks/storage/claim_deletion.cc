#include "operator/tasks/storage/claim_deletion.h"

#include <algorithm>
#include <string>

#include "operator/tasks/objects.h"
#include "operator/tasks/storage/claim_templates.h"
#include "pkg/base/status.h"

namespace kdb::tasks {
namespace {

struct ClaimRule {
  ClaimReason reason{};
  bool asks_api_server = false;  // the store may lag
  bool keeps_lost_writes = false;
  bool must_be_empty = false;
};

constexpr ClaimRule kClaimRules[] = {
    {.reason = ClaimReason::kReplaced, .asks_api_server = true, .keeps_lost_writes = true},
    {.reason = ClaimReason::kSurplus, .keeps_lost_writes = true},
    {.reason = ClaimReason::kNeverBound, .asks_api_server = true, .must_be_empty = true},
    {.reason = ClaimReason::kGroupRetired, .keeps_lost_writes = true},
    {.reason = ClaimReason::kScratch, .asks_api_server = true},
    {.reason = ClaimReason::kClusterDeleted},
};

}  // namespace

absl::StatusOr<ClaimFate> DeleteClaim(Scope& scope, const kube::Json& claim, ClaimReason reason) {
  const ClaimRule& rule = *std::ranges::find(kClaimRules, reason, &ClaimRule::reason);
  const std::string name = kube::NameOf(claim), uid = kube::UidOf(claim);
  const absl::StatusOr<kube::Json> newest =
      rule.asks_api_server ? scope.api.Get(kube::kVolumeClaim, scope.cluster.ns, name)
                           : absl::StatusOr<kube::Json>(claim);
  if (absl::IsNotFound(newest.status())) return ClaimFate::kChanged;
  KDB_RETURN_IF_ERROR(newest.status());
  if (kube::UidOf(*newest) != uid || (rule.must_be_empty && !IsEmptyClaim(*newest))) {
    return ClaimFate::kChanged;
  }
  if (kube::IsDeleting(claim)) return ClaimFate::kDeleted;
  if (rule.keeps_lost_writes && HasLostWrites(*newest)) return ClaimFate::kHasLostWrites;
  ForgetApplied(scope, kube::kVolumeClaim, name);
  absl::Status status = scope.api.Delete(kube::kVolumeClaim, scope.cluster.ns, name, {.uid = uid});
  if (status.ok() || absl::IsNotFound(status) || absl::IsAborted(status))
    return ClaimFate::kDeleted;
  return status;
}

}  // namespace kdb::tasks
