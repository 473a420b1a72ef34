#include "pkg/meta/meta_replica.h"

#include <utility>

#include "pkg/base/status.h"
#include "pkg/meta/founders.h"
#include "pkg/meta/recovery_rules.h"
#include "pkg/meta/upgrade/finalizer.h"
#include "pkg/shard/feature_versions.h"

namespace kdb::meta {

absl::StatusOr<std::unique_ptr<MetaReplica>> MetaReplica::Start(
    const MetaReplicaOptions& options, const catalog::BirthCertificate& birth, raft::NodeId self,
    const member::ReplicaEnvironment& env, const Links& links) {
  std::unique_ptr<MetaReplica> replica(new MetaReplica(options, birth, self, env, links));
  KDB_RETURN_IF_ERROR(replica->Open(birth));
  return replica;
}

MetaReplica::MetaReplica(const MetaReplicaOptions& options, const catalog::BirthCertificate& birth,
                         raft::NodeId self, const member::ReplicaEnvironment& env,
                         const Links& links)
    : member::Replica(birth, self, env, options.hash_check, kReadyLag),
      options_(options),
      links_(links),
      levels_(ForLevels(birth, self)),
      was_ready_(env.clock.Monotonic()) {}

absl::Status MetaReplica::Open(const catalog::BirthCertificate& birth) {
  raftnode::Options raft = options_.raft;
  raft.disk.full_percent = 100;  // a catalog is small: it changes as long as there is any room
  KDB_ASSIGN_OR_RETURN(state_,
                       CatalogState::Open(
                           birth, env_.engine, [this](const StatePtr& state) { Publish(state); },
                           options_.known_level));
  Publish(state_->state());
  state_->SetHashListener(&hash_check_);
  group_.OnRemoved([this](const absl::Status& why) { links_.hub.Stop(why); });
  group_.SetMembership(state_->applied().membership);
  KDB_RETURN_IF_ERROR(StartNode(raft, birth, *state_));
  look_at_levels_ = std::make_unique<Periodic>(
      env_.executors.background, member::LevelWatch::kLookEvery, [this] { levels_.Look(); });
  links_.log.Attach(this, &levels_);
  links_.hub.Poke();  // leadership may have changed before calls could see it
  return absl::OkStatus();
}

MetaReplica::~MetaReplica() {
  links_.log.Detach();
  look_at_levels_.reset();
  levels_.StopLeading();
  levels_.Look();  // releases the calls that wait for a raise
  StopNode();
}

member::LevelWatch::Parts MetaReplica::ForLevels(const catalog::BirthCertificate& birth,
                                                 raft::NodeId self) {
  const auto propose = [this](uint32_t level, std::function<void(bool)> done) {
    metalog::Command command;
    command.mutable_raise_level()->set_level(level);
    node().Propose(
        EncodeCommand(command),
        [done = std::move(done)](const absl::StatusOr<Payload>& result) { done(result.ok()); });
  };
  // A new cluster has no release to go back to. In any other, Finalizer decides the last raise.
  const bool founds_cluster =
      options_.born_in_this_process && IsFounder(birth, self) && !SucceedsLostGroup(birth);
  return {.group = group_,
          .clock = env_.clock,
          .logger = env_.logger,
          .known = options_.known_level,
          .floor = shard::kFloor.meta,
          .ceiling = founds_cluster ? UINT32_MAX : shard::kFloor.meta,
          .applied = [this] { return level_.load(); },
          .propose = propose};
}

void MetaReplica::ProposeHash(const std::optional<raft::StateHash>& verdict,
                              std::function<void(bool)> done) {
  if (levels_.IsBelowFloor()) return done(false);
  metalog::Command command;
  if (verdict) {
    command.mutable_hash_verdict()->set_index(verdict->index);
    command.mutable_hash_verdict()->set_digest(verdict->digest);
  } else {
    command.mutable_check_hash();
  }
  node().Propose(
      EncodeCommand(command),
      [done = std::move(done)](const absl::StatusOr<Payload>& result) { done(result.ok()); });
}

void MetaReplica::ProposeHashReport(raftnode::ProposeDone done) {
  metalog::Command command;
  command.mutable_check_hash()->set_report_only(true);
  node().Propose(EncodeCommand(command), std::move(done));
}

void MetaReplica::Publish(const StatePtr& state) {
  level_ = LevelOf(state->catalog());
  if (!IsNewCluster(state->catalog())) levels_.SetCeiling(shard::kFloor.meta);
  links_.hub.Publish(state);
  cordon_.Follow(state->catalog());
}

void MetaReplica::Look() {
  const Clock::Duration now = env_.clock.Monotonic();
  const absl::Status ready = Ready();
  if (ready.ok()) was_ready_ = now;
  if (ready.ok() || now - was_ready_ >= kPatience) links_.hub.SetBehind(ready);
}

void MetaReplica::OnLeadership(raft::Role role, raft::Term term, raft::NodeId leader) {
  const member::GroupView::Leadership before = group_.leadership();
  if (role != raft::Role::kLeader) {
    levels_.StopLeading();
  } else if (before.role != role || before.term != term) {
    levels_.StartLeading();
  }
  Replica::OnLeadership(role, term, leader);
  links_.hub.Poke();
}

void MetaReplica::OnMembership(const raftnode::Membership& membership) {
  Replica::OnMembership(membership);
  links_.hub.Poke();
}

}  // namespace kdb::meta
