// The log entries that compare the replicas' running digests. They change no data.
#pragma once

#include "pkg/raft/types.h"

namespace kdb::hashcheck {

struct DigestVerdict {
  raft::StateHash agreed;               // a quorum had this digest at that check
  raft::Index first_suspect = 0;        // the member agreed on the entries before it
  raft::NodeId member = raft::kNoNode;  // it had another digest
};

// Called on the apply thread, and must not block. An entry that is applied again calls again.
class DigestListener {
 public:
  virtual ~DigestListener() = default;
  // Gives this replica's running digest after the check at `point.index`.
  virtual void OnDigestPoint(const raft::StateHash& point) = 0;
  // A check says that all members gave the same results up to entry `index`.
  virtual void OnDigestsAgreed(raft::Index /*index*/) {}
  virtual void OnDigestVerdict(const DigestVerdict& verdict) = 0;
};

}  // namespace kdb::hashcheck
