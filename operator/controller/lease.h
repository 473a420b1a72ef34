// One operator works at a time: the one that holds a Lease.
#pragma once

#include <atomic>
#include <chrono>
#include <string>

#include "operator/kube/api.h"
#include "pkg/base/clock.h"

namespace kdb::controller {

// One thread calls Hold and Release; any thread may call held.
class Lease {
 public:
  static constexpr std::chrono::seconds kDefaultDeadline{10};
  static constexpr std::chrono::seconds kRenewEvery{2};

  // `holder`: this process, and no other that ever was. It stops working `deadline` after its last
  // renewal. Others wait half as long again before they start.
  Lease(kube::Api& api, const Clock& clock, std::string ns, std::string name, std::string holder,
        std::chrono::seconds deadline = kDefaultDeadline);

  // Takes the lease if it is free, or renews it, and returns held(). Clocks of others do not
  // matter.
  bool Hold();
  // This process may work: it renewed the lease less than the deadline ago.
  bool held() const { return clock_.Monotonic() < held_until_.load(); }
  // Others need not wait until it ends.
  void Release();

 private:
  absl::Status Try();
  kube::Json Spec(const kube::Json& present) const;

  kube::Api& api_;
  const Clock& clock_;
  const std::string ns_;
  const std::string name_;
  const std::string holder_;
  const std::chrono::seconds deadline_;
  const std::chrono::seconds duration_;
  std::string seen_;            // the version of somebody else's lease
  Clock::Duration seen_at_{0};  // since when it is unchanged
  std::atomic<Clock::Duration> held_until_{Clock::Duration(0)};
};

}  // namespace kdb::controller
