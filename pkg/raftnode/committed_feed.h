// From the core to the apply role: committed entries with their memberships and waiters. The
// core itself holds entries back while too much waits to be applied.
#pragma once

#include <memory>
#include <utility>
#include <vector>

#include "pkg/raft/raft.h"
#include "pkg/raftnode/applier.h"
#include "pkg/raftnode/maintenance.h"
#include "pkg/raftnode/proposals.h"
#include "pkg/raftnode/raft_node.h"

namespace kdb::raftnode {

// Raft role only.
class CommittedFeed {
 public:
  struct Parts {
    raft::Raft& raft;
    Applier& applier;
    Proposals& proposals;
    Maintenance& maintenance;
    const Clock& clock;
    const NodeMetrics& metrics;
    Observer& observer;
  };
  // All outlive the object. It goes on behind `applied`, where `membership` is in force.
  CommittedFeed(const Parts& parts, raft::Index applied, Membership membership)
      : parts_(parts),
        handed_(applied),
        membership_(std::make_shared<const Membership>(std::move(membership))),
        membership_known_(membership_->index == 0) {}

  // Entries in log order.
  void Add(std::vector<raft::Entry> committed);
  // Tells the observer once a majority knows of the newest change.
  void CheckMembershipKnown();
  raft::Index last_added() const { return handed_; }
  // As of the last entry added.
  const Membership& membership() const { return *membership_; }

 private:
  CommittedEntry Convert(raft::Entry entry);

  const Parts parts_;
  raft::Index handed_;  // to the applier
  std::shared_ptr<const Membership> membership_;
  bool membership_known_;  // for good, by a majority: so are the founders
};

}  // namespace kdb::raftnode
