#include "pkg/server/kv_replica.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>

#include "pkg/base/coding.h"
#include "pkg/base/damage.h"
#include "pkg/base/mutant.h"
#include "pkg/base/status.h"
#include "pkg/hashcheck/digest_check.h"
#include "pkg/kv/growth.h"
#include "pkg/kv/prefetch/prefetcher.h"
#include "pkg/kv/wall_times.h"
#include "pkg/kv/wide_refusal.h"
#include "pkg/redis/table/internal_commands.h"
#include "pkg/server/backup_source.h"
#include "pkg/server/batch_subscribers.h"
#include "pkg/server/limits/limit_keeper.h"
#include "pkg/shard/feature_versions.h"
#include "pkg/wire/batch_draft.h"

namespace kdb::server {
namespace {

// After a script has called PUBSUB, batches with scripts carry the subscribers for this long.
constexpr int64_t kSubscribersForMs = 5000;

// For a mutant: as if this leader had kept in its memory who watches what.
void DropWatches(wire::BatchDraft& batch) {
  for (wire::Op& op : batch.Decoded().ops) {
    op.watches.clear();
    batch.NoteChange();
  }
}

// ShardState refuses a certificate without the cluster's.
SipKey GroupSecret(const catalog::BirthCertificate& birth) {
  if (birth.hash_seed_size() != 2) return {};
  return {birth.hash_seed(0) ^ birth.gid(), birth.hash_seed(1)};
}

}  // namespace

absl::StatusOr<std::unique_ptr<KvReplica>> KvReplica::Start(const KvReplicaOptions& options,
                                                            const catalog::BirthCertificate& birth,
                                                            raft::NodeId self,
                                                            const member::ReplicaEnvironment& env,
                                                            std::vector<Executor*> readers) {
  std::unique_ptr<KvReplica> replica(new KvReplica(options, birth, self, env, std::move(readers)));
  KDB_RETURN_IF_ERROR(replica->Open(birth));
  return replica;
}

KvReplica::KvReplica(const KvReplicaOptions& options, const catalog::BirthCertificate& birth,
                     raft::NodeId self, const member::ReplicaEnvironment& env,
                     std::vector<Executor*> readers)
    : member::Replica(birth, self, env, options.hash_check, kReadyLag),
      options_(options),
      readers_(std::move(readers), env.executors.raft, options.max_reply_bytes),
      proposer_(clock_, [this] { return levels_->IsBelowFloor(); }),
      anchors_({.proposer = proposer_,
                .clock = clock_,
                .boot_id = options.boot_id,
                .fs = env.fs,
                .path = options.raft.paths.anchor(),
                .background = env.executors.background,
                .logger = env.logger}),
      log_time_(proposer_, env.logger, env.metrics),
      script_log_(env.logger, env.clock, env.metrics, [this] { return leads(); }),
      waiters_(options.awaited, env.clock, env.metrics),
      role_(ForRole()),
      refused_(
          env.metrics.AddCounter("kdb_shard_batches_refused_total",
                                 "Read and write batches refused: not leader, busy or disk full")),
      refused_growth_(env.metrics.AddCounter(
          "kdb_shard_growth_refused_total",
          "Commands refused because they may need space and the group's disks are nearly full")) {
  no_subscribers_.SetSettled(true);
}

absl::Status KvReplica::Open(const catalog::BirthCertificate& birth) {
  lookups_ = std::make_unique<kv::LookupJournal>(options_.lookups, env_.engine, env_.fs,
                                                 options_.raft.paths.lookups(), GroupSecret(birth),
                                                 env_.logger);
  KDB_ASSIGN_OR_RETURN(state_, kv::ShardState::Open(options_.shard, birth, env_.engine,
                                                    env_.metrics, lookups_.get()));
  if (!options_.prefetch_threads.empty()) {
    prefetcher_ = std::make_unique<kv::Prefetcher>(
        kv::Prefetcher::Parts{*state_, *options_.disk, options_.prefetch_threads,
                              [this] { return proposer_.NowMs(); }, env_.metrics});
    state_->SetPrefetch(*options_.disk,
                        [this](const auto& entry) { prefetcher_->AddEntry(entry); });
  }
  state_->SetHashListener(&hash_check_);
  digests_ = NewDigestCheck();
  state_->SetDigestListener(digests_.get());
  state_->SetMessageListener(&messages_);
  state_->SetScriptLog(&script_log_);
  OnMembership(state_->applied().membership);
  // Before the node, which may lead at once.
  expiry_ = std::make_unique<Expiry>(
      options_.expiry, Expiry::Parts{.state = *state_,
                                     .op_memory = options_.shard.local.op_memory,
                                     .proposer = proposer_,
                                     .throttle = throttle_,
                                     .executor = env_.executors.background,
                                     .clock = env_.clock,
                                     .logger = env_.logger,
                                     .leads = [this] { return leads(); },
                                     .on_fatal = [this](const absl::Status& s) { OnFatal(s); }});
  levels_ = std::make_unique<member::LevelWatch>(ForLevels());
  raftnode::Options raft = options_.raft;
  raft.log_time = &anchors_;
  KDB_RETURN_IF_ERROR(StartNode(std::move(raft), birth, *state_));
  proposer_.SetNode(&node(), state_.get());
  reads_ = std::make_unique<ReadPath>(node(), ForReads());
  backups_ = std::make_unique<BackupSource>(BackupSource::Parts{
      birth.gid(), node(), *state_, proposer_, env_.executors, env_.clock, env_.metrics, fenced()});
  expiry_->Start();
  if (options_.limits_thread != nullptr) {
    limits_ = std::make_unique<LimitKeeper>(
        LimitKeeper::Parts{.state = *state_,
                           .op_memory = options_.shard.local.op_memory,
                           .proposer = proposer_,
                           .executor = *options_.limits_thread,
                           .clock = env_.clock,
                           .metrics = env_.metrics,
                           .leads = [this] { return SettledTerm() != 0; },
                           .on_fatal = [this](const absl::Status& s) { OnFatal(s); }});
  }
  look_at_levels_ =
      std::make_unique<Periodic>(env_.executors.background, member::LevelWatch::kLookEvery, [this] {
        levels_->Look();
        role_.Look();
      });
  look_at_digests_ = std::make_unique<Periodic>(
      env_.executors.background, hashcheck::DigestCheck::kLookEvery, [this] { CheckDigests(); });
  return absl::OkStatus();
}

ReadPath::Parts KvReplica::ForReads() {
  return {.state = *state_,
          .proposer = proposer_,
          .readers = readers_,
          .prefetcher = prefetcher_.get(),
          .subscribers = Subscribers(),
          .clock = env_.clock,
          .metrics = env_.metrics,
          .leads_in = leads_in_,
          .no_room = no_room_,
          .failed = failed_,
          .refusal = std::bind_front(&KvReplica::Refusal, this),
          .on_fatal = [this](const absl::Status& s) { OnFatal(s); }};
}

member::LevelWatch::Parts KvReplica::ForLevels() {
  return {.group = group_,
          .clock = env_.clock,
          .logger = env_.logger,
          .known = options_.shard.local.known_apply_level,
          .floor = shard::kFloor.groups,
          .ceiling = shard::kFloor.groups,
          .applied = [this] { return state_->stats().apply_level; },
          .propose =
              [this](uint32_t level, std::function<void(bool)> done) {
                proposer_.Propose(kv::EntryKind::kRaiseLevel, kv::EncodeRaiseLevel(level),
                                  [done = std::move(done)](const absl::StatusOr<Payload>& result) {
                                    done(result.ok());
                                  });
              }};
}

RoleKeeper::Parts KvReplica::ForRole() {
  auto group = [this] {
    const raft::Term term = SettledTerm();
    const bool put_backs = options_.awaited != nullptr && options_.awaited->ExpectsPutBacks();
    return RoleKeeper::Group{term, state_->stats().role, put_backs};
  };
  auto propose = [this](const kv::Role& role, std::function<void(bool)> done) {
    proposer_.Propose(
        kv::EntryKind::kSetRole, kv::EncodeRole(role),
        [done = std::move(done)](const absl::StatusOr<Payload>& result) { done(result.ok()); });
  };
  return {.clock = env_.clock, .logger = env_.logger, .group = group, .propose = propose};
}

std::unique_ptr<hashcheck::DigestCheck> KvReplica::NewDigestCheck() {
  using hashcheck::DigestCheck;
  const auto propose = [this](kv::EntryKind kind, const std::string& body, DigestCheck::Done done) {
    proposer_.Propose(kind, body, [done = std::move(done)](const absl::StatusOr<Payload>& result) {
      done(result.ok());
    });
  };
  DigestCheck::Links links{
      .propose_check =
          [propose](raft::Index agreed, DigestCheck::Done done) {
            propose(kv::EntryKind::kDigestCheck, kv::EncodeDigestCheck(agreed), std::move(done));
          },
      .propose_verdict =
          [propose](const hashcheck::DigestVerdict& verdict, DigestCheck::Done done) {
            propose(kv::EntryKind::kDigestVerdict, kv::EncodeDigestVerdict(verdict),
                    std::move(done));
          },
      .on_damage = [this](const absl::Status& why) { OnFatal(why); }};
  const DigestCheck::Options options{.self = group_.self(),
                                     .run = env_.seed | 1,
                                     .started_at = state_->applied_index(),
                                     .verdicts = options_.hash_check.every.count() != 0};
  return std::make_unique<DigestCheck>(options, env_.clock, env_.logger, env_.metrics,
                                       std::move(links));
}

void KvReplica::CheckDigests() {
  if (levels_->IsBelowFloor()) return;  // old data may have no digest yet
  node().TellDigest(digests_->Own());
  digests_->Look(RaftStatus());
}

void KvReplica::OnPeerDigest(raft::NodeId peer, const raft::MemberDigest& digest) {
  if (leads()) digests_->OnPeerDigest(peer, digest);
}

void KvReplica::ProposeHashReport(raftnode::ProposeDone done) {
  proposer_.Propose(kv::EntryKind::kHashCheck, kv::kReportOnly, std::move(done));
}

void KvReplica::Look() {
  log_time_.Look();
  anchors_.Look(node().End());
}

void KvReplica::ProposeHash(const std::optional<raft::StateHash>& verdict,
                            std::function<void(bool)> done) {
  std::string body = verdict ? kv::EncodeStateHash(*verdict) : "";
  if (!verdict) {
    const absl::StatusOr<hashcheck::HashRange> range =
        hash_check_.NextRange(*env_.engine.NewSnapshot());
    if (absl::IsDataLoss(range.status())) OnFatal(range.status());
    if (!range.ok()) return done(false);
    body = hashcheck::EncodeHashRange(*range);
  }
  proposer_.Propose(
      verdict ? kv::EntryKind::kHashVerdict : kv::EntryKind::kHashCheck, body,
      [done = std::move(done)](const absl::StatusOr<Payload>& result) { done(result.ok()); });
}

KvReplica::~KvReplica() {
  if (backups_ != nullptr) backups_->Close();
  if (expiry_ != nullptr) expiry_->Stop();
  if (limits_ != nullptr) limits_->Stop();
  look_at_digests_.reset();
  if (look_at_levels_ != nullptr) {
    look_at_levels_.reset();
    levels_->StopLeading();
    levels_->Look();
  }
  proposer_.SetNode(nullptr, nullptr);
  if (reads_ != nullptr) reads_->Stop();
  StopNode();
  anchors_.StopLeading(leads_in_.load(std::memory_order_relaxed));
  if (prefetcher_ != nullptr) prefetcher_->Close();
  readers_.Close();
  if (reads_ != nullptr) reads_->AwaitReads();
}

void KvReplica::NoteMetaLevel(uint32_t level) {
  levels_->RaiseCeiling(shard::ReleaseAtMeta(level).groups);
  levels_->Look();
}

void KvReplica::FollowCatalog(const catalog::Catalog& catalog) {
  cordon_.Follow(catalog);
  imports_.Follow(catalog);
  levels_->RaiseCeiling(shard::ReleaseAtMeta(catalog.apply_level()).groups);
  role_.Follow(catalog);
}

void KvReplica::Write(std::string_view batch, ReplyDone done) {
  absl::StatusOr<wire::BatchHeader> header = wire::DecodeBatchHeader(batch);
  if (!header.ok()) {
    return done(Payload(wire::BatchReplyBuilder::Refusal({.code = wire::BatchCode::kMalformed})));
  }
  const std::optional<exec::LogCalendar> calendar = proposer_.Calendar();
  if (!calendar) {
    return done(Payload(
        Refusal(batch, header->seq,
                absl::UnavailableError("the shard's replicated clock has not started yet"))));
  }
  wire::BatchDraft draft(batch);
  imports_.RefuseLateBegins(draft);
  if (no_room_.load(std::memory_order_relaxed)) {
    refused_growth_.Increment(static_cast<double>(kv::RefuseGrowth(draft, env_.engine)));
  }
  kv::WideRefusals wide;
  if (apply_level() < kWideWriteLevel) {
    wide = kv::RefuseWideWrites(draft, env_.engine, options_.shard.local.op_memory);
  }
  if (!throttle_.Admit(draft)) {
    return done(Payload(
        Refusal(batch, header->seq, absl::UnavailableError("a slot migration is catching up"))));
  }
  kv::ToLogTime(draft, *calendar);
  WaiterGate::Marks marks;
  if (header->may_throttle && !waiters_.idle()) {
    marks = waiters_.Mark(draft, proposer_.NowMs());
  }
  if (KDB_MUTANT(new_leader_forgets_watches) &&
      RaftStatus().last_index < RaftStatus().term_start + 50) {
    DropWatches(draft);
  }
  batch = draft.Encoded();
  std::string head(batch.substr(0, std::min<size_t>(batch.size(), 64)));
  proposer_.Propose(
      kv::EntryKind::kStampedBatch, StampFor(batch, *calendar), batch,
      [this, head = std::move(head), seq = header->seq, marks = std::move(marks),
       wide = std::move(wide), done = std::move(done)](absl::StatusOr<Payload> r) mutable {
        // The next leader has the reply that the log asks for.
        if (failed_) return done(absl::AbortedError("this replica is damaged"));
        if (r.ok() && !marks.empty()) waiters_.NoteResults(marks, r->view());
        if (r.ok()) return done(readers_.Track(kv::ExplainWideRefusals(wide, *std::move(r))));
        if (absl::IsAborted(r.status())) return done(std::move(r));
        done(Payload(Refusal(head, seq, r.status())));
      });
}

std::string KvReplica::StampFor(std::string_view batch, const exec::LogCalendar& calendar) {
  const int64_t asked_ms = state_->subscribers_asked_ms();
  const bool asked = asked_ms != 0 && state_->applied_log_time_ms() - asked_ms < kSubscribersForMs;
  const std::string subscribers =
      SubscribersForBatch(batch, {Subscribers(), state_->publishers(), asked});
  return kv::EncodeBatchStamp({.right_from_ms = calendar.right_from_ms(),
                               .max_op_bytes = options_.shard.local.op_memory,
                               .subscribers = subscribers});
}

const pubsub::SubscriberTable& KvReplica::Subscribers() const {
  return options_.broker == nullptr ? no_subscribers_ : options_.broker->subscribers();
}

std::string KvReplica::Refusal(std::string_view batch, uint64_t id,
                               const absl::Status& status) const {
  refused_.Increment();
  wire::BatchReply reply{.seq = id, .code = RefusalOf(status)};
  if (absl::StatusOr<wire::BatchHeader> header = wire::DecodeBatchHeader(batch); header.ok()) {
    reply.session = header->session;
  }
  std::string leader;
  if (reply.code == wire::BatchCode::kNotLeader) {
    leader = LeaderAddress();
    reply.hint = leader;
  }
  return wire::BatchReplyBuilder::Refusal(reply);
}

wire::BatchCode KvReplica::RefusalOf(const absl::Status& status) const {
  if (raftnode::IsDiskFull(status)) {
    return leads() ? wire::BatchCode::kDiskFull : wire::BatchCode::kFullNoLeader;
  }
  const bool not_leader = absl::IsFailedPrecondition(status) || absl::IsAborted(status);
  return not_leader ? wire::BatchCode::kNotLeader : wire::BatchCode::kBusy;
}

void KvReplica::OpenSession(SessionDone done) {
  auto open = [this, done = std::move(done)]() mutable {
    proposer_.Propose(kv::EntryKind::kOpenSession, {},
                      [done = std::move(done)](absl::StatusOr<Payload> result) mutable {
                        if (!result.ok()) return done(result.status());
                        auto opened = kv::DecodeOpenedSession(result->view());
                        if (!opened.ok() || opened->session == 0) {
                          return done(absl::InternalError("the group did not open a session"));
                        }
                        done(*opened);
                      });
  };
  if (state_->stats().sessions == 0) return levels_->RunBehindRaise(std::move(open));
  open();
}

void KvReplica::CloseSession(uint64_t session) {
  std::string body;
  AppendLittle(body, session);
  // Best effort: a session that is not closed expires.
  proposer_.Propose(kv::EntryKind::kCloseSession, body, [](absl::StatusOr<Payload>) {});
}

void KvReplica::OwnSlots(const kv::OwnSlots& own, absl::AnyInvocable<void(absl::Status)> done) {
  levels_->RunBehindRaise([this, body = kv::EncodeOwnSlots(own), done = std::move(done)]() mutable {
    proposer_.Propose(
        kv::EntryKind::kOwnSlots, body,
        [done = std::move(done)](absl::StatusOr<Payload> r) mutable { done(r.status()); });
  });
}

raft::Term KvReplica::SettledTerm() const {
  const raft::Term term = leads_in_.load(std::memory_order_relaxed);
  if (term == 0 || failed_) return 0;
  if (state_->stats().apply_level < shard::kFloor.groups) return 0;
  const raft::RaftStatus status = RaftStatus();
  const bool settled = status.role == raft::Role::kLeader && status.term == term &&
                       state_->applied_index() >= status.term_start;
  return settled ? term : 0;
}

void KvReplica::ProposeStep(const kv::MoveStep& step, raftnode::ProposeDone done) {
  proposer_.Propose(kv::EntryKind::kMoveStep, kv::EncodeMoveStep(step), std::move(done));
}

void KvReplica::OnUnreadable(const absl::Status& why) {
  OnFatal(WithContext("reading the state for a slot migration or a cross-shard transaction", why));
}

void KvReplica::FillReport(metapb::ReportRequest& report) const {
  const kv::ShardStats stats = state_->stats();
  report.set_keys(stats.keys);
  report.set_apply_level(stats.apply_level);
  report.set_sessions(stats.sessions);
  report.set_no_room(no_room_.load(std::memory_order_relaxed));
  report.set_undeclared_scripts(state_->undeclared_scripts());
  report.set_whole_database_calls(state_->whole_database_calls());
  report.set_disk_warn_percent(static_cast<uint32_t>(options_.raft.disk.warn_percent));
  // A size of 0 says that it is not known. The node asks too, and logs the error.
  if (const auto space = env_.fs.DiskSpace(options_.raft.paths.log()); space.ok()) {
    report.set_disk_bytes(space->total_bytes);
    report.set_disk_free_bytes(space->available_bytes);
  }
}

void KvReplica::OnMembership(const raftnode::Membership& membership) {
  Replica::OnMembership(membership);
  proposer_.SetVoters(membership.conf.voters);
}

void KvReplica::OnLeadership(raft::Role role, raft::Term term, raft::NodeId leader) {
  const raft::Term led_in = leads_in_.load(std::memory_order_relaxed);
  const raft::Term leads_in = role == raft::Role::kLeader ? term : 0;
  if (led_in != 0 && leads_in != led_in) {
    anchors_.StopLeading(led_in);
    proposer_.StopLeading();
    levels_->StopLeading();
  }
  if (leads_in != 0 && leads_in != led_in) {
    proposer_.StartLeading(leads_in, state_->applied_log_time_ms(), anchors_.Succession());
    expiry_->StartLeading();
    levels_->StartLeading();
  }
  leads_in_.store(leads_in, std::memory_order_relaxed);
  if (options_.broker != nullptr) options_.broker->SetLeading(leads_in);
  Replica::OnLeadership(role, term, leader);
}

void KvReplica::OnPeerClock(raft::NodeId peer, int64_t wall_ms,
                            const raft::LogTimeReading& anchor) {
  proposer_.OnPeerClock(peer, wall_ms, anchor);
}

void KvReplica::OnFatal(const absl::Status& status) {
  if (!failed_.exchange(true)) env_.on_fatal(status);
}

void KvReplica::OnDisk(const raftnode::DiskStatus& disk) {
  no_room_.store(disk.refuses_growth(), std::memory_order_relaxed);
  disk_short_.store(disk.level >= raftnode::DiskLevel::kWarn || disk.quorum_full,
                    std::memory_order_relaxed);
  Replica::OnDisk(disk);
}

std::string KvReplica::Trouble() const {
  std::string trouble = Replica::Trouble();
  const std::string log_time = log_time_.Trouble();
  if (!trouble.empty() && !log_time.empty()) trouble += "; ";
  return trouble + log_time;
}

}  // namespace kdb::server
