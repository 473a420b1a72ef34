// The catalog as commands use it: asynchronous calls to meta.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/base/executor.h"
#include "pkg/rpc/edit_users.h"
#include "pkg/rpc/meta_client.h"
#include "proto/meta.pb.h"

namespace kdb::proxy {

// Thread-safe. `done` is called once, on any thread, or dropped when the object is destroyed.
class CatalogAdmin {
 public:
  using Done = absl::AnyInvocable<void(absl::Status)>;
  using QueryDone = absl::AnyInvocable<void(absl::StatusOr<metapb::QueryReply>)>;
  using ReportDone = absl::AnyInvocable<void(absl::StatusOr<metapb::ReportProxyReply>)>;
  using UsersDone = absl::AnyInvocable<void(absl::StatusOr<metapb::UsersReply>)>;
  using WeightsDone = absl::AnyInvocable<void(absl::StatusOr<metapb::ListWeightsReply>)>;

  virtual ~CatalogAdmin() = default;
  // Soon, or not at all: UNAVAILABLE or DEADLINE_EXCEEDED while meta does not answer.
  virtual void Query(QueryDone done) = 0;
  virtual void ListSlotStats(WeightsDone done) = 0;
  // When the group has a leader.
  virtual void Join(uint64_t gid, std::vector<std::string> addresses, Done done) = 0;
  virtual void Leave(uint64_t gid, Done done) = 0;
  // When the new owner serves the slots. DEADLINE_EXCEEDED: their move takes longer, and goes on.
  // ABORTED: it was cancelled.
  virtual void Move(uint64_t gid, std::vector<uint32_t> slots, Done done) = 0;
  // As rpc::EditUsers. `edit` runs on any thread.
  virtual void EditUsers(rpc::UsersEdit edit, UsersDone done) = 0;
  virtual void ReportProxy(metapb::ReportProxyRequest request, ReportDone done) = 0;
  // Tells meta's leader, now and whenever it changes, that the proxy enforces these users.
  virtual void ConfirmUsers(const metapb::ConfirmUsersRequest&) {}
  // As UsersConfirmer::SetCatalogWanted.
  virtual void SetCatalogWanted(const std::function<void()>&) {}
  // Where the catalog says that meta's servers are, beside those that were configured, and whose it
  // is: calls are for this cluster, unless one was configured.
  virtual void Learn(const std::vector<std::string>&, const std::string&) {}
  // After a recovery, calls go only to the servers that catalogs name: old ones may be among the
  // configured. Calls under way to the lost group are cancelled.
  virtual void FollowRecovery(const catalog::Catalog&) {}
};

// Over gRPC; without seeds every call is UNAVAILABLE. Calls wait for one another: there are few.
// Query answers within `query_timeout`. Move waits up to `move_patience` for slots that move.
std::unique_ptr<CatalogAdmin> NewMetaCatalogAdmin(
    rpc::MetaClientOptions meta, Random random,
    std::chrono::milliseconds query_timeout = std::chrono::seconds(2),
    std::chrono::milliseconds move_patience = std::chrono::seconds(60));

}  // namespace kdb::proxy
