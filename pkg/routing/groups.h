// A router's sessions with the shard groups, and the ops that each group has yet to answer.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "pkg/routing/group_session.h"
#include "pkg/routing/slot_routes.h"
#include "pkg/routing/wakeups.h"

namespace kdb::routing {

// Not thread-safe. It keeps the owners in `routes` up to date.
class Groups {
 public:
  using NewSession = absl::AnyInvocable<std::unique_ptr<GroupSession>(uint64_t gid)>;
  struct Load {
    size_t ops = 0;     // that are counted
    size_t writes = 0;  // these two are as in GroupSession
    size_t reads = 0;
  };

  // The references outlive it.
  Groups(SlotRoutes& routes, Wakeups& wakeups, NewSession new_session)
      : routes_(routes), wakeups_(wakeups), new_session_(std::move(new_session)) {}

  GroupSession& SessionOf(uint64_t gid) { return *Of(gid).session; }
  GroupView ViewOf(uint64_t gid) const;
  Load LoadOf(uint64_t gid) const;
  size_t LargestLoad() const;
  Clock::Duration WriteStallOf(uint64_t gid) const;
  // Call it before an op goes to a group that may have no slots, or may have left.
  void Visit(uint64_t gid);

  // Also ends the sessions with groups that have lost their slots, have left, or are abandoned.
  void SetTable(std::shared_ptr<const shard::SlotTable> table);
  // The slot stays closed while its former owner has counted ops of it.
  void LearnOwner(shard::Slot slot, const shard::SlotOwner& owner);

  // An op is counted while it is at a group, until it times out. These do nothing for other ops.
  void Count(const ShardOp& op);
  void Uncount(const ShardOp& op);
  bool HasProbes(uint64_t gid) { return gid != 0 && Of(gid).probes > 0; }

  // These call the function of the same name in every session.
  void Requeue();
  void Flush();
  void Close();

 private:
  struct Group {
    std::unique_ptr<GroupSession> session;
    std::vector<uint32_t> unresolved = std::vector<uint32_t>(shard::kSlots);  // ops, by slot
    size_t ops = 0;
    size_t probes = 0;    // no op waits for these, so `unresolved` leaves them out
    bool serves = false;  // it got slots, and no catalog has taken the last one away
    bool listed = false;  // some catalog had it
  };

  Group& Of(uint64_t gid);
  bool IsRetired(uint64_t gid) const;

  SlotRoutes& routes_;
  Wakeups& wakeups_;
  NewSession new_session_;
  std::map<uint64_t, Group> groups_;
};

}  // namespace kdb::routing
