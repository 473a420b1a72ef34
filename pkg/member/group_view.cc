#include "pkg/member/group_view.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/base/status.h"
#include "pkg/shard/group_name.h"

namespace kdb::member {

std::string_view RoleName(raft::Role role) {
  switch (role) {
    case raft::Role::kLeader:
      return "leader";
    case raft::Role::kFollower:
      return "follower";
    default:
      return "candidate";
  }
}

GroupView::GroupView(const catalog::BirthCertificate& birth, raft::NodeId self, obs::Logger logger)
    : self_(self), name_(shard::GroupName(birth.gid())), logger_(std::move(logger)) {
  MutexLock lock(mu_);
  membership_ = raftnode::BirthMembership(birth);
  for (const catalog::Member& m : birth.members()) {
    if (m.role() == catalog::Member::LEARNER) newcomers_[m.id()] = m;
  }
}

void GroupView::Connect(raftnode::Transport& transport) {
  {
    MutexLock lock(transport_mu_);
    transport_ = &transport;
  }
  {
    // Whom the others still need asks by himself.
    MutexLock lock(mu_);
    leaving_.clear();
  }
  TellTransport();
}

void GroupView::TellTransport() {
  MutexLock lock(transport_mu_);
  if (transport_ != nullptr) transport_->SetPeers(Peers(), membership().index);
}

void GroupView::SetMembership(const raftnode::Membership& membership) {
  {
    MutexLock lock(mu_);
    for (auto& [id, member] : membership_.members) {
      if (id == self_ || membership.members.contains(id)) continue;
      member.set_address(AddressLocked(member));
      leaving_[id] = std::move(member);
    }
    membership_ = membership;
    std::erase_if(newcomers_, [&](const auto& m) { return m.first <= membership.highest_id; });
    std::erase_if(moved_,
                  [&](const auto& m) { return m.second.members_index <= membership.index; });
  }
  ++version_;
  logger_->info("{} has {}", name_, raftnode::Describe(membership));
  TellTransport();
  TellRemoved();
}

void GroupView::ForgetRemoved() {
  {
    MutexLock lock(mu_);
    settled_ = true;
    leaving_.clear();
    const raft::NodeId highest = membership_.highest_id;
    std::erase_if(newcomers_, [highest](const auto& m) { return m.first <= highest; });
  }
  ++version_;
  TellTransport();
}

raftnode::Membership GroupView::membership() const {
  MutexLock lock(mu_);
  return membership_;
}

std::vector<raftnode::Peer> GroupView::Peers() const {
  MutexLock lock(mu_);
  return PeersLocked();
}

std::vector<raftnode::Peer> GroupView::PeersLocked() const {
  std::vector<raftnode::Peer> peers;
  for (const auto* members : {&membership_.members, &newcomers_, &leaving_}) {
    for (const auto& [id, m] : *members) peers.push_back({id, m.uuid(), AddressLocked(m)});
  }
  return peers;
}

std::string GroupView::AddressLocked(const catalog::Member& member) const {
  auto moved = moved_.find(member.id());
  return moved == moved_.end() ? member.address() : moved->second.address;
}

const catalog::Member* GroupView::FindLocked(raft::NodeId id) const {
  for (const auto* members : {&membership_.members, &newcomers_, &leaving_}) {
    auto it = members->find(id);
    if (it != members->end()) return &it->second;
  }
  return nullptr;
}

std::optional<catalog::Member> GroupView::Member(raft::NodeId id) const {
  MutexLock lock(mu_);
  const catalog::Member* known = FindLocked(id);
  if (known == nullptr) return std::nullopt;
  catalog::Member member = *known;
  member.set_address(AddressLocked(member));
  return member;
}

absl::Status GroupView::CheckMember(raft::NodeId id, const std::string& uuid) const {
  MutexLock lock(mu_);
  return CheckMemberLocked(id, uuid);
}

absl::Status GroupView::CheckMemberLocked(raft::NodeId id, const std::string& uuid) const {
  const catalog::Member* member = FindLocked(id);
  if (member == nullptr && id != raft::kNoNode && id <= membership_.highest_id) {
    return absl::NotFoundError(fmt::format(
        "member {} was removed from {}: stop that server; its directory is no longer needed", id,
        name_));
  }
  if (member == nullptr) {
    return absl::FailedPreconditionError(fmt::format("member {} does not belong to {}", id, name_));
  }
  if (member->uuid() == uuid) return absl::OkStatus();
  return absl::FailedPreconditionError(fmt::format(
      "member {} of {} has directory {}, not {}: a new or emptied directory counts as a new member",
      id, name_, member->uuid(), uuid));
}

absl::Status GroupView::CheckNewcomerLocked(raft::NodeId id, const std::string& uuid) const {
  if (FindLocked(id) != nullptr) return CheckMemberLocked(id, uuid);
  if (newcomers_.size() < kMaxNewcomers) return absl::OkStatus();
  return absl::FailedPreconditionError(fmt::format(
      "too many members of {} are missing from the local log: rejected member {}", name_, id));
}

bool GroupView::KnowsLocked(raft::NodeId id) const {
  if (id == self_ || id == raft::kNoNode) return true;
  if (id > membership_.highest_id) return false;
  return settled_ || membership_.members.contains(id) || leaving_.contains(id);
}

absl::StatusOr<bool> GroupView::AdmitLocked(const Caller& caller) {
  const bool known = KnowsLocked(caller.id);
  KDB_RETURN_IF_ERROR(known ? CheckMemberLocked(caller.id, caller.uuid)
                            : CheckNewcomerLocked(caller.id, caller.uuid));
  if (caller.address.empty()) return false;  // it knows itself to be removed
  if (known) {
    // A process that was left behind at an earlier address must not take the member back there.
    const auto moved = moved_.find(caller.id);
    const raft::Index newest =
        moved == moved_.end() ? membership_.index : moved->second.members_index;
    const bool newer = caller.members_index > newest && caller.id != self_;
    if (!newer || AddressLocked(*FindLocked(caller.id)) == caller.address) return false;
    moved_[caller.id] = caller;
    return true;
  }
  catalog::Member& member = newcomers_[caller.id];
  if (member.id() == caller.id && member.address() == caller.address) return false;
  member.set_id(caller.id);
  member.set_uuid(caller.uuid);
  member.set_address(caller.address);
  return true;
}

absl::Status GroupView::Admit(const Caller& caller) {
  {
    MutexLock lock(mu_);
    KDB_ASSIGN_OR_RETURN(bool news, AdmitLocked(caller));
    if (!news) return absl::OkStatus();
  }
  logger_->info("member {} of {} reports address {}; the local log does not have it yet", caller.id,
                name_, caller.address);
  TellTransport();
  return absl::OkStatus();
}

void GroupView::NoteLevel(raft::NodeId id, uint32_t level) {
  MutexLock lock(mu_);
  if (FindLocked(id) != nullptr) levels_[id] = level;
}

GroupView::Levels GroupView::OtherLevels() const {
  MutexLock lock(mu_);
  Levels levels;
  for (const auto& [id, _] : membership_.members) {
    if (id == self_) continue;
    const auto said = levels_.find(id);
    levels.complete &= said != levels_.end();
    if (said != levels_.end()) levels.lowest = std::min(levels.lowest, said->second);
  }
  return levels;
}

absl::Status GroupView::CheckSupportsLevel(raft::NodeId id) const {
  MutexLock lock(mu_);
  const auto said = levels_.find(id);
  if (said == levels_.end() || said->second >= level_in_force_) return absl::OkStatus();
  return absl::FailedPreconditionError(
      fmt::format("its release supports only feature version {}, and {} has {}: upgrade that "
                  "server, or remove the member",
                  said->second, name_, level_in_force_.load()));
}

void GroupView::OnRemoved(std::function<void(const absl::Status&)> removed) {
  on_removed_ = std::move(removed);
}

void GroupView::NoteRemoved() {
  {
    MutexLock lock(mu_);
    noted_removed_ = true;
  }
  TellRemoved();
}

absl::Status GroupView::RemovedLocked() const {
  const bool by_log = self_ <= membership_.highest_id && FindLocked(self_) == nullptr;
  if (!by_log && !noted_removed_) return absl::OkStatus();
  // This log may be ahead of the leader's, which would need this member's vote after a power
  // failure.
  return absl::UnavailableError(fmt::format(
      "this member was removed from {}: {}", name_,
      noted_removed_ ? "stop this server"
                     : "keep this server running until the other members have a leader"));
}

void GroupView::TellRemoved() {
  MutexLock telling(removed_mu_);
  absl::Status removed;
  {
    MutexLock lock(mu_);
    removed = RemovedLocked();
  }
  if (removed.ok() || removed == std::exchange(told_removed_, removed)) return;
  logger_->warn("{}", std::string(removed.message()));
  on_removed_(removed);
}

void GroupView::SetLeadership(const Leadership& leadership) {
  logger_->info("{} of {} in term {}, leader {}", RoleName(leadership.role), name_, leadership.term,
                leadership.leader);
  MutexLock lock(mu_);
  leadership_ = leadership;
}

void GroupView::SetDegraded(const std::string& why, bool disk_full) {
  why.empty() ? logger_->info("healthy again") : logger_->warn("degraded: {}", why);
  MutexLock lock(mu_);
  degraded_ = why;
  degraded_by_full_disk_ = disk_full;
}

void GroupView::SetDisk(const raftnode::DiskStatus& disk) {
  const bool room = disk.level == raftnode::DiskLevel::kRoom && !disk.quorum_full;
  const std::string said = raftnode::Describe(disk);
  room ? logger_->info("{}", said) : logger_->warn("{}", said);
  MutexLock lock(mu_);
  disk_trouble_ = room ? "" : said;
}

void GroupView::LogCordon(bool cordoned) const {
  logger_->info("member {} of {} {}", self_, name_,
                cordoned ? "is cordoned: it leads only while no other member can"
                         : "is no longer cordoned: it may lead");
}

std::string GroupView::DiskTrouble() const {
  MutexLock lock(mu_);
  return degraded_by_full_disk_ ? degraded_ : disk_trouble_;
}

GroupView::Leadership GroupView::leadership() const {
  MutexLock lock(mu_);
  return leadership_;
}

std::string GroupView::LeaderAddress() const {
  MutexLock lock(mu_);
  const catalog::Member* leader = FindLocked(leadership_.leader);
  return leader == nullptr || leader->id() == self_ ? "" : AddressLocked(*leader);
}

void GroupView::SetReplayTarget(raft::Index index) {
  MutexLock lock(mu_);
  replay_target_ = index;
}

absl::Status GroupView::Started(const raft::RaftStatus& status) const {
  MutexLock lock(mu_);
  if (!replay_target_.has_value()) return absl::UnavailableError("the log is being opened");
  if (status.applied >= *replay_target_) return absl::OkStatus();
  return absl::UnavailableError(
      fmt::format("the log is being replayed: applied {} of {}", status.applied, *replay_target_));
}

absl::Status GroupView::Ready(const raft::RaftStatus& status, uint64_t max_lag) const {
  {
    MutexLock lock(mu_);
    if (!degraded_.empty()) return absl::UnavailableError(degraded_);
    KDB_RETURN_IF_ERROR(RemovedLocked());
  }
  const auto& voters = status.conf.voters;
  if (std::find(voters.begin(), voters.end(), status.id) == voters.end()) {
    return absl::UnavailableError("not a voter of the group (yet)");
  }
  if (status.leader == raft::kNoNode) return absl::UnavailableError("no leader is known");
  const raft::Index commit = std::max(status.commit, status.leader_commit);
  const uint64_t lag = commit - std::min(status.applied, commit);
  if (lag <= max_lag && status.caught_up) return absl::OkStatus();
  if (lag == 0) return absl::UnavailableError("the group's leader does not serve yet");
  return absl::UnavailableError(fmt::format("{} committed entries are not applied yet", lag));
}

}  // namespace kdb::member
