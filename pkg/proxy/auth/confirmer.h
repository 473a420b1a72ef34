// Tells meta's leader which users this proxy enforces, so that a change of a user can wait for it.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <thread>

#include "pkg/base/clock.h"
#include "pkg/base/mutex.h"
#include "pkg/rpc/meta_client.h"

namespace kdb::proxy {

// Thread-safe. It has a thread, which keeps a stream of ConfirmUsers open from the first Confirm
// on.
class UsersConfirmer {
 public:
  // `meta` returns the client for each new stream.
  explicit UsersConfirmer(std::function<std::shared_ptr<rpc::MetaClient>()> meta);
  // Cancel the client first, or this may wait for a silent server.
  ~UsersConfirmer();

  // It ignores a request with an older version than the last.
  void Confirm(metapb::ConfirmUsersRequest request);
  // `wanted` is called on the confirmer's thread when the proxy stays behind the leader's catalog.
  // It must not block. It may be empty; the one that it replaces no longer runs afterwards.
  void SetCatalogWanted(std::function<void()> wanted);

 private:
  void Run();
  // Waits until there is a version above `sent`, or a heartbeat is due. Nothing: it is stopping.
  std::optional<metapb::ConfirmUsersRequest> Next(uint64_t sent, uint64_t leader_version);
  // Waits for `time`, and for the first Confirm. False: it is stopping.
  bool Pause(std::chrono::milliseconds time);

  const std::function<std::shared_ptr<rpc::MetaClient>()> meta_;

  Mutex mu_;
  CondVar changed_;
  metapb::ConfirmUsersRequest newest_ ABSL_GUARDED_BY(mu_);
  bool stopping_ ABSL_GUARDED_BY(mu_) = false;
  std::function<void()> wanted_ ABSL_GUARDED_BY(mu_);
  SteadyTime wants_again_at_ ABSL_GUARDED_BY(mu_);

  std::thread thread_;  // last: it uses all of the above
};

}  // namespace kdb::proxy
