#include "pkg/server/role_keeper.h"

namespace kdb::server {

void RoleKeeper::Follow(const catalog::Catalog& catalog) {
  {
    MutexLock lock(mu_);
    if (catalog.version() < version_) return;
    version_ = catalog.version();
    demotion_ = catalog.demotion().index();
    reopened_ = catalog.reopened();
  }
  Look();
}

void RoleKeeper::Look() {
  const Group group = parts_.group();
  if (group.leads_in == 0) return;
  std::optional<kv::Role> due;
  {
    MutexLock lock(mu_);
    due = DueLocked(group);
    if (!due || std::exchange(proposing_, true)) return;
  }
  if (due->phase == kv::Role::Phase::kClosed && group.expects_put_backs) {
    parts_.logger->warn("the group closes after {} s, although a proxy may still put elements back",
                        kLongestDrain.count());
  }
  parts_.propose(*due, [this, role = *due](bool applied) { OnProposed(role, applied); });
}

// Only an undo that is newer than the group's demotion reopens it. A drain ends even if the catalog
// lacks its demotion, because a recovery of meta sees only groups that have closed.
std::optional<kv::Role> RoleKeeper::DueLocked(const Group& group) {
  using Phase = kv::Role::Phase;
  if (demotion_ == 0 && group.role.demoted() && reopened_ > group.role.index) {
    return kv::Role{reopened_, Phase::kOpen};
  }
  const kv::Role draining{demotion_, Phase::kDraining};
  if (demotion_ != 0 && group.role < draining) return draining;
  if (group.role.phase != Phase::kDraining) return std::nullopt;
  const Clock::Duration now = parts_.clock.Monotonic();
  if (drain_.term != group.leads_in || drain_.index != group.role.index) {
    drain_ = {group.leads_in, group.role.index, now};
  }
  if (now - drain_.since < (group.expects_put_backs ? kLongestDrain : kDrainFor)) {
    return std::nullopt;
  }
  return kv::Role{group.role.index, Phase::kClosed};
}

void RoleKeeper::OnProposed(const kv::Role& role, bool applied) {
  {
    MutexLock lock(mu_);
    proposing_ = false;
  }
  if (!applied) return;
  if (role.phase == kv::Role::Phase::kOpen) {
    parts_.logger->info("the demotion was undone; the group serves clients again");
  } else if (role.phase == kv::Role::Phase::kDraining) {
    parts_.logger->info("the cluster is demoted; the group refuses clients");
  } else {
    parts_.logger->info("the group has closed for demotion {}", role.index);
  }
}

}  // namespace kdb::server
