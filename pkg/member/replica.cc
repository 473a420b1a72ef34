#include "pkg/member/replica.h"

#include <utility>

#include "pkg/base/check.h"
#include "pkg/base/status.h"
#include "pkg/datadir/abandoned.h"
#include "pkg/raft/health.h"

namespace kdb::member {

Replica::Replica(const catalog::BirthCertificate& birth, raft::NodeId self,
                 const ReplicaEnvironment& env, const hashcheck::HashCheckOptions& hash_check,
                 uint64_t ready_lag)
    : env_(env),
      clock_(env.clock),
      group_(birth, self, env.logger),
      cordon_(birth.gid(), self),
      hash_check_(
          hash_check, env.executors.background, env.clock, env.logger, env.metrics,
          {.propose =
               [this](const std::optional<raft::StateHash>& verdict,
                      std::function<void(bool)> done) { ProposeHash(verdict, std::move(done)); },
           .on_damage = [this](const absl::Status& why) { OnFatal(why); }}),
      ready_lag_(ready_lag),
      is_meta_(birth.gid() == 0) {}

Replica::~Replica() { KDB_CHECK(node_ == nullptr); }

absl::Status Replica::StartNode(raftnode::Options options, const catalog::BirthCertificate& birth,
                                raftnode::StateMachine& machine) {
  KDB_ASSIGN_OR_RETURN(fenced_, datadir::IsAbandoned(env_.fs, options.paths.dir));
  options.fenced = fenced_;
  group_.Connect(env_.transport);
  KDB_ASSIGN_OR_RETURN(
      node_, raftnode::RaftNode::Start(options, group_.self(), raftnode::BirthMembership(birth),
                                       env_.fs, env_.executors, machine, env_.transport, *this,
                                       clock_, Random(env_.seed), env_.metrics));
  group_.SetReplayTarget(node_->Status().commit);
  cordon_.Connect(node_.get());
  look_ = std::make_unique<Periodic>(env_.executors.background, hashcheck::HashCheck::kLookEvery,
                                     [this] {
                                       CheckHash();
                                       Look();
                                     });
  return absl::OkStatus();
}

void Replica::StopNode() {
  look_.reset();
  hash_check_.Stop();
  cordon_.Connect(nullptr);
  node_.reset();
}

std::string Replica::Trouble() const {
  const absl::Status ready = Ready();
  return ready.ok() ? group_.DiskTrouble() : std::string(ready.message());
}

void Replica::CheckHash() {
  node_->TellStateHash(hash_check_.Newest());
  if (leads()) hash_check_.Lead(node_->Status());
}

void Replica::OnLeadership(raft::Role role, raft::Term term, raft::NodeId leader) {
  const GroupView::Leadership before = group_.leadership();
  group_.SetLeadership({.role = role, .term = term, .leader = leader});
  const bool still_leads = role == raft::Role::kLeader && term == before.term;
  if (before.role == raft::Role::kLeader && !still_leads) hash_check_.StopLeading();
  env_.on_leadership();
}

void Replica::OnDisk(const raftnode::DiskStatus& disk) {
  group_.SetDisk(disk);
  // A catalog is small, so its scan keeps next to nothing on the disk.
  hash_check_.SetRoom(disk.level <=
                      (is_meta_ ? raftnode::DiskLevel::kWarn : raftnode::DiskLevel::kRoom));
  // A full disk drops checkpoints. A fenced member needs no room, and a rescue may be reading one.
  if (!fenced_) env_.on_disk(disk.level);
}

void Replica::OnSickness(const raft::Vitals& vitals) {
  if (vitals.sickness == raft::Sickness::kNone)
    return env_.logger->info("this member is no longer sick");
  env_.logger->warn("this member is {}: {}", raft::NameOf(vitals.sickness),
                    raft::SicknessReason(vitals));
}

void Replica::OnLossAccepted(const std::string& loss) {
  env_.logger->warn("--accept-data-loss: starting without the end of the raft log: {}", loss);
}

void Replica::OnTornTail(uint64_t bytes) {
  env_.logger->warn(
      "dropped {} bytes of a torn write at the end of the raft log: normal after a power failure; "
      "otherwise check the disk",
      bytes);
}

}  // namespace kdb::member
