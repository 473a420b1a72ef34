// The way out to the peers: stamps answers with this member's wall clock (design 4), the newest
// hash of its state and its running digest. It also adds log time to the messages that carry it.
#pragma once

#include <vector>

#include "pkg/base/clock.h"
#include "pkg/base/mutex.h"
#include "pkg/raftnode/log_time_keeper.h"
#include "pkg/raftnode/transport.h"

namespace kdb::raftnode {

// Thread-safe.
class PeerSender {
 public:
  // All outlive the object. `log_time` may be null.
  PeerSender(Transport& transport, const Clock& clock, LogTimeKeeper* log_time = nullptr)
      : transport_(transport), clock_(clock), log_time_(log_time) {}

  void Send(std::vector<raft::Message> messages);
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

  raft::LogTimeReading LogTimeFor(const raft::Message& m) const;
  Stamps GetStamps() const {
    MutexLock lock(mu_);
    return stamps_;
  }

  Transport& transport_;
  const Clock& clock_;
  LogTimeKeeper* const log_time_;
  mutable Mutex mu_;
  Stamps stamps_ ABSL_GUARDED_BY(mu_);
};

}  // namespace kdb::raftnode
