// Lets a leader bring its group's role in line with the catalog: it demotes the group in two
// steps, and reopens it after an undo.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <utility>

#include "pkg/base/clock.h"
#include "pkg/base/mutex.h"
#include "pkg/kv/role/role.h"
#include "pkg/obs/log.h"
#include "pkg/raftnode/raft_node.h"
#include "proto/catalog.pb.h"

namespace kdb::server {

// Thread-safe.
class RoleKeeper {
 public:
  // In this time, proxies put back the elements that they popped for clients that have left.
  static constexpr std::chrono::seconds kDrainFor{2};
  // The drain goes on while a proxy may put more back, but a stalled proxy cannot prevent its end.
  // This outlasts the default deadline of a pop.
  static constexpr std::chrono::seconds kLongestDrain{15};

  struct Group {
    raft::Term leads_in = 0;  // as MoveSource::SettledTerm
    kv::Role role = {};
    bool expects_put_backs = false;  // a connected proxy has not ended its notice
  };
  struct Parts {
    const Clock& clock;
    obs::Logger logger;
    std::function<Group()> group;
    // Calls `done` once, on any thread, and before the keeper goes.
    std::function<void(const kv::Role& role, std::function<void(bool applied)> done)> propose;
  };
  explicit RoleKeeper(Parts parts) : parts_(std::move(parts)) {}

  // Ignores a catalog that is older than an earlier one.
  void Follow(const catalog::Catalog& catalog);
  // Proposes the role that is due. Call it regularly, because it also repeats a failed proposal.
  void Look();

 private:
  // This leader has seen its group drain for the demotion `index` since this time.
  struct Drain {
    raft::Term term = 0;
    uint64_t index = 0;
    Clock::Duration since{};
  };

  std::optional<kv::Role> DueLocked(const Group& group) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void OnProposed(const kv::Role& role, bool applied);

  const Parts parts_;
  Mutex mu_;
  uint64_t version_ ABSL_GUARDED_BY(mu_) = 0;   // of the catalog
  uint64_t demotion_ ABSL_GUARDED_BY(mu_) = 0;  // its index; 0: the catalog has none
  uint64_t reopened_ ABSL_GUARDED_BY(mu_) = 0;
  Drain drain_ ABSL_GUARDED_BY(mu_);
  bool proposing_ ABSL_GUARDED_BY(mu_) = false;
};

}  // namespace kdb::server
