// One replica of a shard group: its Raft node, its state, and the parts that a leader runs beside
// them. It has no gRPC in it, so streams (command_stream.h) and the simulation call it alike.
#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "pkg/base/periodic.h"
#include "pkg/hashcheck/hash_check.h"
#include "pkg/kv/entry.h"
#include "pkg/kv/shard_state.h"
#include "pkg/member/group_member.h"
#include "pkg/member/level_watch.h"
#include "pkg/member/replica.h"
#include "pkg/obs/log.h"
#include "pkg/obs/metrics.h"
#include "pkg/raftnode/raft_node.h"
#include "pkg/server/anchors/anchor_keeper.h"
#include "pkg/server/expiry.h"
#include "pkg/server/leader_script_log.h"
#include "pkg/server/log_time_watch.h"
#include "pkg/server/logged_messages.h"
#include "pkg/server/moves/import_gate.h"
#include "pkg/server/moves/move_source.h"
#include "pkg/server/proposer.h"
#include "pkg/server/read_path.h"
#include "pkg/server/readers.h"
#include "pkg/server/role_keeper.h"
#include "pkg/server/waiter_gate.h"
#include "proto/catalog.pb.h"
#include "proto/meta.pb.h"

namespace kdb::hashcheck {
class DigestCheck;
}

namespace kdb::server {

class BackupSource;
class LimitKeeper;

struct KvReplicaOptions {
  raftnode::Options raft;
  kv::ShardOptions shard;
  kv::LookupJournalOptions lookups;
  ExpiryOptions expiry;
  hashcheck::HashCheckOptions hash_check;
  pubsub::BrokerServer* broker =
      nullptr;                        // takes messages of executed entries; outlives the replica
  size_t max_reply_bytes = SIZE_MAX;  // not sent yet; beyond it large reads wait (readers.h)
  // The engine's gauge, and threads that prefetch while it says slow. They outlive the replica.
  storage::DiskGauge* disk = nullptr;
  std::vector<Executor*> prefetch_threads = {};
  // Measures the databases that have a limit; without it, none may have one. It outlives the
  // replica.
  Executor* limits_thread = nullptr;
  // The keys that blocked clients wait for. It outlives the replica. Null: no op waits for them.
  pubsub::AwaitedNames* awaited = nullptr;
  uint64_t boot_id = 0;  // of ReadBootId
};

// Thread-safe.
class KvReplica final : public member::Replica, public MoveSource {
 public:
  static constexpr uint64_t kReadyLag = 10'000;  // entries

  // `readers`, threads for reads: at least one, and all outlive the replica. DATA_LOSS: the
  // directory is damaged; the message says what to do.
  static absl::StatusOr<std::unique_ptr<KvReplica>> Start(const KvReplicaOptions& options,
                                                          const catalog::BirthCertificate& birth,
                                                          raft::NodeId self,
                                                          const member::ReplicaEnvironment& env,
                                                          std::vector<Executor*> readers);
  ~KvReplica() override;

  // OK: an encoded wire::BatchReply, refusals included. ABORTED: leadership was lost, or this
  // replica must not go on; the outcome is not known here.
  using ReplyDone = absl::AnyInvocable<void(absl::StatusOr<Payload>)>;
  void Write(std::string_view batch, ReplyDone done);
  // As ReadPath::Read.
  void Read(std::string batch, uint64_t id, ReplyDone done) {
    reads_->Read(std::move(batch), id, std::move(done));
  }

  // FAILED_PRECONDITION: not the leader. The first session of a new group waits for its apply
  // level, a second at most.
  using SessionDone = absl::AnyInvocable<void(absl::StatusOr<kv::OpenedSession>)>;
  void OpenSession(SessionDone done);
  // What a proxy is told of an error of OpenSession.
  wire::BatchCode RefusalOf(const absl::Status& status) const;
  void CloseSession(uint64_t session);

  // Waits for a raise of the feature version that is near, as in a new group.
  void OwnSlots(const kv::OwnSlots& own, absl::AnyInvocable<void(absl::Status)> done);

  BackupSource& backups() { return *backups_; }
  Proposer& proposer() { return proposer_; }

  // Takes this member's cordon, the moves that may still begin, the finalization of an upgrade and
  // a demotion from the catalog.
  void FollowCatalog(const catalog::Catalog& catalog);
  // Lets the group reach the feature version that belongs to meta's. A leader proposes a raise that
  // is due at once.
  void NoteMetaLevel(uint32_t level);

  bool leads() const { return leads_in_.load(std::memory_order_relaxed) != 0; }
  // Counts the large replies that are not sent yet.
  size_t reply_bytes() const { return readers_.reply_bytes(); }
  kv::ShardStats ShardStats() const { return state_->stats(); }
  // In force in the group, as far as this member knows.
  uint32_t apply_level() const { return levels_->level(); }
  exec::SlotSet owned() const { return state_->owned(); }
  // Empty when it is not known or it is this node.
  std::string LeaderAddress() const { return group_.LeaderAddress(); }
  // Also that log time is ahead or in doubt.
  std::string Trouble() const override;
  void ProposeHashReport(raftnode::ProposeDone done) override;
  // Adds the group's keys, level, sessions, room and script count to a report for meta.
  void FillReport(metapb::ReportRequest& report) const;

  kv::ShardState& state() override { return *state_; }
  raft::Term SettledTerm() const override;
  void ProposeStep(const kv::MoveStep& step, raftnode::ProposeDone done) override;
  int64_t LogNowMs() override { return proposer_.NowMs(); }
  exec::LogCalendar Calendar() override {
    return proposer_.Calendar().value_or(exec::LogCalendar());
  }
  bool DiskIsShort() const override { return disk_short_.load(std::memory_order_relaxed); }
  SlotThrottle& throttle() override { return throttle_; }
  void OnUnreadable(const absl::Status& why) override;

 private:
  KvReplica(const KvReplicaOptions& options, const catalog::BirthCertificate& birth,
            raft::NodeId self, const member::ReplicaEnvironment& env,
            std::vector<Executor*> readers);
  absl::Status Open(const catalog::BirthCertificate& birth);
  ReadPath::Parts ForReads();
  member::LevelWatch::Parts ForLevels();
  RoleKeeper::Parts ForRole();
  std::unique_ptr<hashcheck::DigestCheck> NewDigestCheck();
  void CheckDigests();
  void ProposeHash(const std::optional<raft::StateHash>& verdict,
                   std::function<void(bool)> done) override;
  void Look() override;
  void OnLeadership(raft::Role role, raft::Term term, raft::NodeId leader) override;
  void OnPeerClock(raft::NodeId peer, int64_t wall_ms, const raft::LogTimeReading& anchor) override;
  void OnPeerDigest(raft::NodeId peer, const raft::MemberDigest& digest) override;
  void OnMembership(const raftnode::Membership& membership) override;
  void OnFatal(const absl::Status& status) override;
  void OnDisk(const raftnode::DiskStatus& disk) override;

  // Encodes what the batch's entry needs beside the batch.
  std::string StampFor(std::string_view batch, const exec::LogCalendar& calendar);
  const pubsub::SubscriberTable& Subscribers() const;
  std::string Refusal(std::string_view batch, uint64_t id, const absl::Status& status) const;

  const KvReplicaOptions options_;
  Readers readers_;
  Proposer proposer_;
  AnchorKeeper anchors_;
  LogTimeWatch log_time_;
  LeaderScriptLog script_log_;
  ImportGate imports_;
  SlotThrottle throttle_;
  WaiterGate waiters_;
  RoleKeeper role_;
  std::unique_ptr<kv::LookupJournal> lookups_;
  std::unique_ptr<kv::ShardState> state_;
  std::unique_ptr<kv::Prefetcher> prefetcher_;  // null without threads
  std::unique_ptr<ReadPath> reads_;
  std::unique_ptr<Expiry> expiry_;
  std::unique_ptr<LimitKeeper> limits_;  // null without a thread
  std::unique_ptr<member::LevelWatch> levels_;
  std::unique_ptr<Periodic> look_at_levels_;  // and at the role
  std::unique_ptr<hashcheck::DigestCheck> digests_;
  std::unique_ptr<Periodic> look_at_digests_;
  std::unique_ptr<BackupSource> backups_;

  std::atomic<raft::Term> leads_in_ = 0;  // a term; 0: in none
  LoggedMessages messages_{options_.broker};
  pubsub::SubscriberTable no_subscribers_;  // stands in for a missing broker
  std::atomic<bool> failed_ = false;        // on_fatal was called: nothing that it says counts
  std::atomic<bool> no_room_ = false;       // for more data
  std::atomic<bool> disk_short_ = false;
  obs::Counter& refused_;
  obs::Counter& refused_growth_;
};

// Of a kv server's member.
inline KvReplica& ReplicaOf(member::GroupMember& member) {
  return static_cast<KvReplica&>(member.replica());
}

}  // namespace kdb::server
