#include "operator/controller/lease.h"

#include <utility>

#include "operator/controller/time_text.h"
#include "pkg/base/status.h"

namespace kdb::controller {

using kube::Json;

Lease::Lease(kube::Api& api, const Clock& clock, std::string ns, std::string name,
             std::string holder, std::chrono::seconds deadline)
    : api_(api),
      clock_(clock),
      ns_(std::move(ns)),
      name_(std::move(name)),
      holder_(std::move(holder)),
      deadline_(deadline),
      duration_(deadline + deadline / 2) {}

bool Lease::Hold() {
  const Clock::Duration asked = clock_.Monotonic();
  if (Try().ok()) held_until_ = asked + deadline_;
  return held();
}

// UNAVAILABLE: somebody else has it.
absl::Status Lease::Try() {
  absl::StatusOr<Json> lease = api_.Get(kube::kLease, ns_, name_);
  if (absl::IsNotFound(lease.status())) {
    const Json created{{"apiVersion", kube::kLease.version},
                       {"kind", kube::kLease.name},
                       {"metadata", {{"name", name_}, {"namespace", ns_}}},
                       {"spec", Spec({})}};
    return api_.Create(kube::kLease, created).status();
  }
  KDB_RETURN_IF_ERROR(lease.status());
  const std::string holder = kube::TextAt(*lease, "/spec/holderIdentity");
  if (holder != holder_ && !holder.empty()) {
    held_until_ = Clock::Duration(0);
    const std::string version = kube::TextAt(*lease, "/metadata/resourceVersion");
    if (version != std::exchange(seen_, version)) seen_at_ = clock_.Monotonic();
    const std::chrono::seconds duration(
        kube::At<int64_t>(*lease, "/spec/leaseDurationSeconds", duration_.count()));
    if (clock_.Monotonic() - seen_at_ < duration)
      return absl::UnavailableError("held by " + holder);
  }
  (*lease)["spec"] = Spec((*lease)["spec"]);
  return api_.Update(kube::kLease, *lease).status();
}

Json Lease::Spec(const Json& present) const {
  const std::string now = MicroTimestamp(clock_.WallMillis());
  const bool ours = kube::TextAt(present, "/holderIdentity") == holder_;
  return {{"holderIdentity", holder_},
          {"leaseDurationSeconds", duration_.count()},
          {"acquireTime", ours ? kube::At<std::string>(present, "/acquireTime", now) : now},
          {"renewTime", now},
          {"leaseTransitions", kube::At<int64_t>(present, "/leaseTransitions", 0) +
                                   (ours || present.is_null() ? 0 : 1)}};
}

void Lease::Release() {
  held_until_ = Clock::Duration(0);
  absl::StatusOr<Json> lease = api_.Get(kube::kLease, ns_, name_);
  if (!lease.ok() || kube::TextAt(*lease, "/spec/holderIdentity") != holder_) return;
  (*lease)["spec"]["holderIdentity"] = "";
  // If that fails, it ends by itself.
  api_.Update(kube::kLease, *lease).IgnoreError();
}

}  // namespace kdb::controller
