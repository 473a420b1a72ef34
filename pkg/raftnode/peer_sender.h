// The way out to the peers: stamps answers with this member's wall clock (design 4), the newest
// hash of its state and its running digest.
#pragma once

#include <utility>
#include <vector>

#include "pkg/base/clock.h"
#include "pkg/base/mutex.h"
#include "pkg/raftnode/transport.h"

namespace kdb::raftnode {

// Thread-safe.
class PeerSender {
 public:
  // Both outlive the object.
  PeerSender(Transport& transport, const Clock& clock) : transport_(transport), clock_(clock) {}

  void Send(std::vector<raft::Message> messages) {
    if (messages.empty()) return;
    int64_t wall_ms = clock_.WallMillis();
    const Stamps stamps = GetStamps();
    for (raft::Message& m : messages) {
      if (!raft::IsAnswer(m.type)) continue;
      m.wall_ms = wall_ms;
      m.state_hash = stamps.hash;
      if (m.type == raft::MessageType::kHeartbeatReply) m.digest = stamps.digest;
    }
    transport_.Send(std::move(messages));
  }
  void SetStateHash(const raft::StateHash& hash) {
    MutexLock lock(mu_);
    stamps_.hash = hash;
  }
  void SetDigest(const raft::MemberDigest& digest) {
    MutexLock lock(mu_);
    stamps_.digest = digest;
  }

 private:
  struct Stamps {
    raft::StateHash hash;
    raft::MemberDigest digest;
  };

  Stamps GetStamps() const {
    MutexLock lock(mu_);
    return stamps_;
  }

  Transport& transport_;
  const Clock& clock_;
  mutable Mutex mu_;
  Stamps stamps_ ABSL_GUARDED_BY(mu_);
};

}  // namespace kdb::raftnode
