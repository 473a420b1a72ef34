// How a member sees its group: who the members are and where, who leads, and whether it may get
// traffic itself.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/base/mutex.h"
#include "pkg/obs/log.h"
#include "pkg/raft/raft.h"
#include "pkg/raftnode/group_room.h"
#include "pkg/raftnode/membership.h"
#include "pkg/raftnode/transport.h"
#include "proto/catalog.pb.h"

namespace kdb::member {

// As logs and statuses say it; one who asks whether it may be a candidate is called one.
std::string_view RoleName(raft::Role role);

// Thread-safe.
class GroupView {
 public:
  struct Leadership {
    raft::Role role = raft::Role::kFollower;
    raft::Term term = 0;
    raft::NodeId leader = raft::kNoNode;
  };

  // Members that say of themselves that they came after those known here; more are refused.
  static constexpr size_t kMaxNewcomers = 16;

  GroupView(const catalog::BirthCertificate& birth, raft::NodeId self, obs::Logger logger);

  raft::NodeId self() const { return self_; }

  // From now on its peers are those known here. `transport` outlives all further calls.
  void Connect(raftnode::Transport& transport);
  // The group's log says so: Observer::OnMembership, or, before Connect, what the state held at the
  // start. Those whom it removes stay peers until ForgetRemoved.
  void SetMembership(const raftnode::Membership& membership);
  // Observer::OnMembershipKnown. Until it is called first, removed members that ask are let in:
  // this server may have restarted while the others still need them.
  void ForgetRemoved();
  raftnode::Membership membership() const;
  // Grows whenever the peers or the level in force may have changed.
  uint64_t version() const { return version_; }

  std::vector<raftnode::Peer> Peers() const;  // this member among them
  // At its present address, as far as it is known here.
  std::optional<catalog::Member> Member(raft::NodeId id) const;
  // OK: `id` is a member and this is its directory. NOT_FOUND: it was removed, for good.
  // FAILED_PRECONDITION says what is not so.
  absl::Status CheckMember(raft::NodeId id, const std::string& uuid) const;
  // A member as it says itself.
  struct Caller {
    raft::NodeId id = raft::kNoNode;
    std::string uuid;
    std::string address;
    raft::Index members_index = 0;  // of the membership that it knows its address from
  };
  // As CheckMember, but also lets in members that the log which is here does not know yet: an id
  // above all that it knows is taken as a new member's, for only leaders give out ids, and the
  // caller may be the leader that this member needs to get the rest of the log. The caller is a
  // peer at the address that it names until the log has a newer one.
  absl::Status Admit(const Caller& caller);

  // The apply levels that the other members know, as they last said.
  struct Levels {
    uint32_t lowest = UINT32_MAX;  // of those who have said
    bool complete = true;          // all have
  };
  Levels OtherLevels() const;
  // `level` is the newest that the program of member `id` supports.
  void NoteLevel(raft::NodeId id, uint32_t level);
  void SetLevelInForce(uint32_t level) { level_in_force_ = level; }
  // FAILED_PRECONDITION if member `id` has said that it supports less than the level in force.
  absl::Status CheckSupportsLevel(raft::NodeId id) const;

  // `removed` is called once it is known that this member is one no more, by its own log, and again
  // when others say so: nothing that it knows gets newer. It gets what to do. From any thread; must
  // not block. Set before Connect.
  void OnRemoved(std::function<void(const absl::Status&)> removed);
  // A member that knows more of the log said so.
  void NoteRemoved();

  // `heard` is called whenever a peer refuses a stream because it is fenced. From any thread; must
  // not block. Set it before the streams open.
  void OnFencedPeer(std::function<void()> heard) { on_fenced_peer_ = std::move(heard); }
  void NoteFencedPeer() const { on_fenced_peer_(); }

  // As raftnode::Observer tells; logged.
  void SetLeadership(const Leadership& leadership);
  void SetDegraded(const std::string& why, bool disk_full);
  void SetDisk(const raftnode::DiskStatus& disk);
  void LogCordon(bool cordoned) const;
  // Says that the disk fills up or has refused a write; empty: it has room.
  std::string DiskTrouble() const;

  Leadership leadership() const;
  // Empty when no leader is known or it is this member: who asks would come back at once.
  std::string LeaderAddress() const;

  // What was committed when the node started; before it, Started is UNAVAILABLE.
  void SetReplayTarget(raft::Index index);
  // UNAVAILABLE, with how far it has come, until the target is applied.
  absl::Status Started(const raft::RaftStatus& status) const;
  // OK for a voter with a healthy disk that knows its leader, has caught up once since its start,
  // and is at most `max_lag` entries behind the leader's commit. UNAVAILABLE says what is missing.
  absl::Status Ready(const raft::RaftStatus& status, uint64_t max_lag) const;

 private:
  // OK, or that this member was removed.
  absl::Status RemovedLocked() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void TellRemoved();
  absl::Status CheckMemberLocked(raft::NodeId id, const std::string& uuid) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  absl::Status CheckNewcomerLocked(raft::NodeId id, const std::string& uuid) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  bool KnowsLocked(raft::NodeId id) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // True: a peer is now somewhere else than before.
  absl::StatusOr<bool> AdmitLocked(const Caller& caller) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  const catalog::Member* FindLocked(raft::NodeId id) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  std::string AddressLocked(const catalog::Member& member) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  std::vector<raftnode::Peer> PeersLocked() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void TellTransport();

  const raft::NodeId self_;
  const std::string name_;  // of the group, for logs
  const obs::Logger logger_;
  std::atomic<uint64_t> version_ = 0;
  std::atomic<uint32_t> level_in_force_ = 0;

  std::function<void(const absl::Status&)> on_removed_ = [](const absl::Status&) {};
  std::function<void()> on_fenced_peer_ = [] {};

  Mutex transport_mu_;  // before mu_: the newest peers are told last
  raftnode::Transport* transport_ ABSL_GUARDED_BY(transport_mu_) = nullptr;

  Mutex removed_mu_;  // before mu_: what is to be done now is told last
  absl::Status told_removed_ ABSL_GUARDED_BY(removed_mu_);  // by on_removed_

  mutable Mutex mu_;
  raftnode::Membership membership_ ABSL_GUARDED_BY(mu_);
  // Beside the membership: this member while the log has not come to it, and those who said that
  // they are members. Once it is settled, their ids are above all of its own.
  std::map<raft::NodeId, catalog::Member> newcomers_ ABSL_GUARDED_BY(mu_);
  // Members of the membership that have moved since, by what they said.
  std::map<raft::NodeId, Caller> moved_ ABSL_GUARDED_BY(mu_);
  // Removed members, this one not among them, that others may still need.
  std::map<raft::NodeId, catalog::Member> leaving_ ABSL_GUARDED_BY(mu_);
  std::map<raft::NodeId, uint32_t> levels_ ABSL_GUARDED_BY(mu_);  // as members said
  bool settled_ ABSL_GUARDED_BY(mu_) = false;  // who is no member now is needed by nobody
  bool noted_removed_ ABSL_GUARDED_BY(mu_) = false;
  Leadership leadership_ ABSL_GUARDED_BY(mu_);
  std::string degraded_ ABSL_GUARDED_BY(mu_);  // why; empty: it is not
  bool degraded_by_full_disk_ ABSL_GUARDED_BY(mu_) = false;
  std::string disk_trouble_ ABSL_GUARDED_BY(mu_);
  std::optional<raft::Index> replay_target_ ABSL_GUARDED_BY(mu_);
};

}  // namespace kdb::member
