// What must hold between the replicas of a group, judged by what can be seen from outside: the
// messages they send and the state they write.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "pkg/raft/invariants.h"
#include "pkg/storage/system_record.h"
#include "pkg/testing/engine/forwarding_engine.h"
#include "pkg/testing/sim/candidacy_watch.h"

namespace kdb::sim {

// A violation ends the process (KDB_CHECK). Errors are those of reading a state: nothing was judged
// then. Not thread-safe.
class GroupWatch {
 public:
  // Log matching, and leader completeness: what a leader sends agrees with what is committed. One
  // change of members at a time; nobody becomes a voter who did not have his own admission.
  void Sent(const raft::Message& message);
  // What a replica is at some moment: raft::NodeInvariants since its start, election safety; and no
  // disk lies, so nobody loses what it has acknowledged.
  void Observed(const raft::RaftStatus& status);
  // Replica `id` wrote its state: the same entries in the same order as all others, log time not
  // going back, and, at some indexes, the same state byte by byte.
  absl::Status Applied(raft::NodeId id, const storage::Engine& engine);
  // The state that a replica starts with, or gives to another: compared byte by byte.
  absl::Status Copied(raft::NodeId id, const storage::Engine& engine);
  // A replica runs again: its log has all that it had applied, for that was durable before.
  void Started(const raft::RaftStatus& status);

  // The index and the term of the newest entry that any replica has written to its state.
  std::pair<raft::Index, raft::Term> NewestApplied() const {
    if (applied_.empty()) return {0, 0};
    return {applied_.rbegin()->first, applied_.rbegin()->second.term};
  }

 private:
  struct Committed {
    raft::Term term = 0;
    raft::Term known_in = 0;  // it was committed before a later term than this began
    int64_t log_time_ms = 0;
    std::optional<uint64_t> digest = {};
  };

  using Point = std::pair<const raft::Index, Committed>;

  absl::StatusOr<Point*> Know(raft::NodeId id, const storage::Engine& engine);
  static absl::Status Compare(raft::NodeId id, const storage::Engine& engine, Point& point);
  void CheckChange(const raft::Message& append, const raft::Entry& entry);
  void CheckComplete(const raft::Message& append, raft::Index index, raft::Term term) const;

  raft::GroupInvariants raft_;
  std::map<raft::NodeId, raft::NodeInvariants> nodes_;  // of their present lives
  CandidacyWatch candidacies_;
  raft::Term newest_term_ = 0;                        // of all that were heard of
  std::map<raft::Index, Committed> applied_;          // where some replica's write ended
  std::map<raft::NodeId, raft::Index> reached_;       // by applying
  std::map<raft::NodeId, raft::Index> acknowledged_;  // to any leader
  // As learners, by the newest leader that logged such an entry: one that was lost gives its number
  // to the next.
  std::map<raft::NodeId, std::pair<raft::Term, raft::Index>> admitted_;
  std::map<raft::Term, raft::Index> changes_;  // the last change that its leader logged
};

// One life of an engine, which reports to the watch. A state that cannot be read fails the call.
class WatchedEngine final : public storage::ForwardingEngine {
 public:
  // All outlive it.
  WatchedEngine(GroupWatch& watch, raft::NodeId id, storage::Engine& engine)
      : ForwardingEngine(engine), watch_(watch), id_(id) {}

  absl::Status Write(storage::WriteBatch& batch) override;
  absl::Status Checkpoint(const std::string& dir) override;

 private:
  GroupWatch& watch_;
  const raft::NodeId id_;
};

}  // namespace kdb::sim
