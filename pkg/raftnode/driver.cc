#include "pkg/raftnode/driver.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "pkg/base/check.h"
#include "pkg/base/damage.h"
#include "pkg/base/log_trouble.h"
#include "pkg/base/mutant.h"
#include "pkg/raftnode/lease_time.h"

namespace kdb::raftnode {
namespace {

// A peer's wall clock that waited longer would make the replicated clock seem ahead.
constexpr std::chrono::milliseconds kOldestClockSample{500};

// A low fsync-stall must not turn noise into sickness, and reports arrive only once a tick.
Clock::Duration HealthUnit(const Options& options) {
  return std::max<Clock::Duration>(
      {options.fsync_stall, std::chrono::seconds(1), 2 * options.election_timeout()});
}

raft::Config CoreConfig(const Options& options, raft::NodeId id) {
  raft::Config config;
  config.id = id;
  config.max_applying_bytes = kMaxApplyQueueBytes;
  config.election_ticks = options.election_ticks;
  config.lease_promise = LeasePromise(options);
  config.health_unit = HealthUnit(options) / std::chrono::microseconds(1);
  return config;
}

LogBudget MakeBudget(const Options& options, const wal::Recovered& recovered, raft::Index applied,
                     Clock::Duration now) {
  return LogBudget({.keep_bytes = options.log_keep_bytes,
                    .hold_bytes = options.log_hold_bytes,
                    .absent_bytes = options.log_absent_bytes,
                    .hold_entries = options.log_hold_entries,
                    .step_bytes = options.log_step_bytes,
                    .flush_bytes = options.flush_log_bytes,
                    .flush_interval = options.flush_interval},
                   recovered, applied, now);
}

// Of a group that has not begun: the others of its founders leave the first election to this one.
bool IsFirstFounder(const raft::Initial& initial, raft::NodeId self) {
  const std::vector<raft::NodeId>& voters = initial.conf.voters;
  return initial.hard_state.term == 0 && !voters.empty() &&
         *std::min_element(voters.begin(), voters.end()) == self;
}

}  // namespace

Driver::Driver(const Parts& parts, std::unique_ptr<wal::Wal> log, const wal::Recovered& recovered,
               const StartPoint& start, Random random)
    : options_(parts.options),
      clock_(parts.clock),
      observer_(parts.observer),
      log_(std::move(log)),
      metrics_(parts.metrics),
      admission_(options_.max_outstanding),
      sender_(parts.transport, clock_, options_.log_time),
      raft_role_(parts.executors.raft),
      log_role_(parts.executors.log),
      apply_role_(parts.executors.apply),
      catch_up_role_(parts.executors.catch_up),
      background_role_(parts.executors.background),
      mailbox_(raft_role_, [this] { Drain(); }),
      cache_(*log_, recovered.first_index, recovered.last_index, options_.log_cache_bytes,
             [this](const LogCache::DiskRead& request) { ReadDisk(request); }),
      writer_(*log_, log_role_, sender_, *this, clock_, metrics_),
      applier_(parts.machine, apply_role_, *this, clock_, metrics_),
      maintenance_(options_, parts.machine, parts.fs, background_role_, *this, metrics_, *log_,
                   MakeBudget(options_, recovered, start.initial.applied, clock_.Monotonic())),
      raft_(CoreConfig(options_, parts.id), start.initial, cache_, random),
      reads_(clock_, metrics_),
      transfers_(3 * options_.election_timeout()),
      progress_(options_.tick, options_.election_ticks),
      delays_(HealthUnit(options_)),
      noted_applied_(start.initial.applied),
      feed_({raft_, applier_, proposals_, maintenance_, clock_, metrics_, observer_},
            start.initial.applied, start.membership),
      founding_ticks_(IsFirstFounder(start.initial, parts.id) ? options_.election_ticks : 0) {
  Publish();
}

Driver::~Driver() {
  raft_role_.Close();
  background_role_.Close();
  catch_up_role_.Close();
  log_role_.Close();
  apply_role_.Close();
  writer_.MarkCleanly();
  // The process ends anyway, and the earlier note is still true.
  if (!failed_) log_->NoteEnd().IgnoreError();
  absl::Status aborted = absl::AbortedError("the node stopped: outcome unknown");
  absl::Status unavailable = absl::UnavailableError("the node stopped");
  Inbox inbox = mailbox_.Take();
  for (Proposal& p : inbox.proposals) p.done(aborted);
  inbox.proposals.clear();
  Refuse(std::move(inbox), unavailable);
  FailPending(aborted, unavailable);
  applier_.FailAll();
  metrics_.is_leader.Set(0);  // the process may stay, without a member
  metrics_.ShowSickness(raft::Sickness::kNone);
}

void Driver::Start() {
  // Before any peer hears of this member: a leader without room would hand over to it.
  maintenance_.CheckSpace();
  catch_up_role_.PostAfter(kNoteEndEvery, [this] { NoteLogEnd(); });
  raft_role_.Post([this] {
    next_tick_ = clock_.Monotonic() + options_.tick;
    raft_role_.PostAfter(options_.tick, [this] { Tick(); });
    ProcessReady();
  });
}

raft::RaftStatus Driver::Status() const {
  MutexLock lock(status_mu_);
  return status_;
}

LogEnd Driver::End() const {
  MutexLock lock(status_mu_);
  return end_;
}

void Driver::PostEvent(Task event) {
  mailbox_.Add([&](Inbox& inbox) { inbox.events.push_back(std::move(event)); });
}

void Driver::OnPersisted() {
  PostEvent([] {});
}

// A follower comes to it at its next turn, a tick away at most: its log has answered the leader
// itself.
void Driver::NotePersisted() {
  const uint64_t seq = writer_.durable_seq();
  if (seq == std::exchange(noted_persisted_, seq)) return;
  writer_.Persisted(seq);
  cache_.Persisted(seq);
  raft_.Persisted(seq);
  CheckStall(clock_.Monotonic());
}

// The core hears of it at its next turn, a tick away at most: only one that holds entries back, for
// too many wait, is woken up.
void Driver::OnApplied(raft::Index) {
  if (applier_.queued_bytes() >= kMaxApplyQueueBytes / 4) PostEvent([] {});
}

void Driver::NoteApplied() {
  raft::Index applied = applier_.applied();
  if (applied == std::exchange(noted_applied_, applied)) return;
  raft_.Applied(applied);
  if (snapshot_needed_ != 0 && applied >= snapshot_needed_) {
    snapshot_needed_ = 0;
    SetTrouble(Trouble::kSnapshotNeeded, "");
    observer_.OnSnapshotNeeded(std::nullopt);
  }
}

void Driver::NeedSnapshot(raft::Index index) {
  if (snapshot_needed_ == 0) metrics_.snapshot_needed.Increment();
  snapshot_needed_ = index;
  SetTrouble(Trouble::kSnapshotNeeded,
             "the leader no longer has log entries that this member needs: a snapshot is needed");
  observer_.OnSnapshotNeeded(index);
}

void Driver::Cordon(Clock::Duration ttl) {
  PostEvent([this, ttl] {
    const Clock::Duration now = clock_.Monotonic();
    cordoned_until_ = now + ttl;
    CheckCordon(now);
  });
}

void Driver::ReadLog(raft::Index lo, raft::Index hi, size_t max_bytes, EntriesDone done) {
  catch_up_role_.Post([this, lo, hi, max_bytes, done = std::move(done)]() mutable {
    absl::StatusOr<std::vector<raft::Entry>> entries = log_->Read(lo, hi, max_bytes);
    if (absl::IsDataLoss(entries.status())) OnFailed(entries.status());
    done(std::move(entries));
  });
}

void Driver::KeepLog(uint64_t reader, std::optional<raft::Index> after) {
  PostEvent([this, reader, after] { maintenance_.Keep(reader, after, clock_.Monotonic()); });
}

void Driver::OnTrouble(Trouble trouble, std::string why) {
  PostEvent([this, trouble, why = std::move(why)] {
    SetTrouble(trouble, why);
    CheckRoom();
  });
}

void Driver::OnDiskLevel(DiskLevel level, std::string text) {
  PostEvent([this, level, text = std::move(text)] {
    SetTrouble(Trouble::kDiskNearlyFull, level == DiskLevel::kFull ? text : "");
    SetTrouble(Trouble::kLogDiskLow, level == DiskLevel::kReserve ? text : "");
    CheckRoom();
    room_.SetOwn(level, text);
    maintenance_.SetRoom(level == DiskLevel::kRoom);
    Publish();
  });
}

void Driver::OnFlushed(absl::StatusOr<raft::Index> persisted) {
  PostEvent([this, persisted = std::move(persisted)] {
    Cut(maintenance_.Flushed(persisted, clock_.Monotonic()));
  });
}

void Driver::OnFailed(absl::Status status) {
  PostEvent([this, status = std::move(status)] { Fail(status); });
}

void Driver::ReadDisk(const LogCache::DiskRead& request) {
  metrics_.log_disk_reads.Increment();
  // On a role of its own: a follower far behind must not slow the syncs of all others, nor wait for
  // flushes, which follow each other under load.
  catch_up_role_.Post([this, request] {
    PostEvent(
        [this, request, entries = log_->Read(request.lo, request.hi, request.max_bytes)]() mutable {
          if (absl::Status s = cache_.OnRead(request, std::move(entries)); !s.ok()) return Fail(s);
          raft_.EntriesReady();
        });
  });
}

// Writes would wait for it on the log role, and it would wait for flushes on the background role.
void Driver::NoteLogEnd() {
  if (KDB_MUTANT(end_noted_only_at_start)) return;
  if (absl::Status s = log_->NoteEnd(); !s.ok()) {
    return OnFailed(WithContext("noting the end of the log", s));
  }
  catch_up_role_.PostAfter(kNoteEndEvery, [this] { NoteLogEnd(); });
}

void Driver::Drain() {
  Inbox inbox = mailbox_.Take();
  if (!failed_) {
    NotePersisted();
    NoteApplied();
  }
  for (Task& event : inbox.events) {
    if (!failed_) event();
  }
  inbox.events.clear();
  if (failed_) return Refuse(std::move(inbox), absl::UnavailableError("the node has failed"));
  for (ProposeDone& done : inbox.refused_proposals) {
    metrics_.refused_proposals.Increment();
    done(absl::ResourceExhaustedError("too many proposals and reads are waiting"));
  }
  for (ReadDone& done : inbox.refused_reads)
    done(absl::ResourceExhaustedError("too many proposals and reads are waiting"));
  Step(std::move(inbox.messages));
  for (raft::NodeId peer : inbox.unreachable) raft_.ReportUnreachable(peer);
  for (Transfer& t : inbox.transfers) transfers_.Begin(raft_, std::move(t), clock_.Monotonic());
  Propose(std::move(inbox.proposals));
  if (!inbox.reads.empty()) applier_.ExpectReads();
  reads_.Add(std::move(inbox.reads));
  ProcessReady();
  CheckNothingLost();
}

// Behind ProcessReady: the leader is told, too.
void Driver::CheckNothingLost() {
  if (raft_.contradicted() != 0) {
    Fail(DamageError(fmt::format(
        "raft log {}: entry {} is committed here, but the leader has committed another one in its "
        "place. The other members have lost acknowledged writes, and {}",
        options_.paths.log(), raft_.contradicted(), kHasLostWrites)));
  }
  if (failed_ || raft_.lost() == 0) return;
  Fail(DamageError(
      fmt::format("raft log {}: this member acknowledged entry {} to its leader but no longer has "
                  "it: the disk lost synced data, or an older copy of the directory was restored",
                  options_.paths.log(), raft_.lost())));
}

void Driver::Refuse(Inbox inbox, const absl::Status& why) {
  for (Proposal& p : inbox.proposals) p.done(why);
  for (ProposeDone& done : inbox.refused_proposals) done(why);
  for (ReadDone& done : inbox.refused_reads) done(why);
  for (Transfer& t : inbox.transfers) t.done(why);
  FailReads(std::move(inbox.reads), why);
}

void Driver::Step(std::vector<raft::Message> messages) {
  if (!TakesPart() || messages.empty()) return;
  raft_.SetTime(LeaseTime(clock_));
  const Clock::Duration now = clock_.Monotonic();
  const bool fresh = (now >= backlog_until_ && now - next_tick_ <= kOldestClockSample) ||
                     KDB_MUTANT(late_clock_sample_counts);
  bool disk_full = troubles_.contains(Trouble::kLogDiskFull);
  for (raft::Message& m : messages) {
    if (fresh) NoteClocks(m);
    if (m.state_hash.index != 0) observer_.OnPeerHash(m.from, m.state_hash);
    if (m.digest.run != 0) observer_.OnPeerDigest(m.from, m.digest);
    // It cannot be written, and what waits to be written must stay bounded. The leader sends it
    // again.
    if (disk_full && m.type == raft::MessageType::kAppend && !m.entries.empty()) {
      metrics_.received_dropped.Increment();
      continue;
    }
    if (m.type == raft::MessageType::kAppendReply && !m.reject)
      acknowledged_ = std::max(acknowledged_, m.index);
    raft_.Step(std::move(m));
  }
}

void Driver::NoteClocks(const raft::Message& m) {
  if (raft::IsAnswer(m.type)) {
    if (m.wall_ms != 0) observer_.OnPeerClock(m.from, m.wall_ms, m.log_time);
  } else if (m.log_time.ms != 0 && m.term >= raft_.term() && options_.log_time != nullptr) {
    options_.log_time->OnLeaderTime(m.log_time);
  }
}

void Driver::ProcessReady() {
  reads_.StartRound(raft_);
  while (raft_.HasReady()) {
    raft::Ready ready = raft_.TakeReady();
    // The longest way first: through a peer to its disk, then to this disk, then to the state. The
    // log's thread may take the processor from this one as soon as it is woken.
    sender_.Send(std::move(ready.messages));
    const bool persisted = Persist(ready);
    feed_.Add(std::move(ready.committed));
    if (persisted) {
      cache_.Persisted(ready.seq);
      // Not before a change of members that is among the committed is in force.
      raft_.Persisted(ready.seq);
    }
    for (const raft::ReadState& state : ready.read_states) {
      if (std::optional<ReadBatch> batch = reads_.Finish(state))
        applier_.SubmitReads(*std::move(batch));
    }
    for (uint64_t context : ready.failed_reads) reads_.RoundLost(context);
    if (ready.snapshot) NeedSnapshot(ready.snapshot->index);
    reads_.StartRound(raft_);
  }
  if (WaitsForOwnLog()) writer_.Await();
  feed_.CheckMembershipKnown();
  WatchReads();
  WatchDeferred();
  // Who steps down may have nothing to write and nothing to send.
  NoteLeadership();
}

// One timer for many rounds: each would cost as much as the round.
void Driver::WatchReads() {
  if (!reads_.under_way() || std::exchange(watching_reads_, true)) return;
  raft_role_.PostAfter(ReadQueue::kLate, [this] {
    watching_reads_ = false;
    if (failed_) return;
    reads_.HurryLate(raft_);
    ProcessReady();
  });
}

bool Driver::Persist(raft::Ready& ready) {
  // Before any other call into the core, which may ask for these entries.
  cache_.Append(ready.seq, ready.entries);
  if (!ready.entries.empty()) {
    applier_.Prefetch(ready.entries);
    size_t bytes = 0;
    for (const raft::Entry& e : ready.entries) bytes += raft::EntryBytes(e);
    maintenance_.Appended(ready.entries.back().index, bytes);
  }
  return writer_.Submit({.seq = ready.seq,
                         .hard_state = ready.hard_state,
                         .must_sync = ready.must_sync,
                         .entries = std::move(ready.entries),
                         .messages = std::move(ready.messages_after_persist)});
}

// A candidate's own vote counts once it is durable. A leader with other voters cannot commit before
// one of them answers, and that answer wakes this role anyway.
bool Driver::WaitsForOwnLog() const {
  if (raft_.role() != raft::Role::kLeader) return raft_.role() != raft::Role::kFollower;
  return acknowledged_ > feed_.last_added() || feed_.membership().conf.voters.size() < 2;
}

void Driver::NoteLeadership() {
  Leadership now{raft_.role(), raft_.term(), raft_.leader()};
  if (now == leadership_) return;
  Leadership before = std::exchange(leadership_, now);
  bool leads = now.role == raft::Role::kLeader;
  size_t aborted = proposals_.AbortExcept(leads ? now.term : Proposals::kNoTerm,
                                          "leadership was lost before it was committed");
  metrics_.aborted_proposals.Increment(static_cast<double>(aborted));
  if (!leads) reads_.FailAll(absl::FailedPreconditionError("no longer the leader"));
  if (now.leader != before.leader) {
    if (now.leader != raft::kNoNode) metrics_.leader_changes.Increment();
    if (leads) metrics_.elected.Set(static_cast<double>(clock_.WallMillis()) / 1000);
    leader_since_ = clock_.Monotonic();
  }
  transfers_.Check(raft_, clock_.Monotonic());
  Publish();
  if (leads && options_.log_time != nullptr) NoteElection();
  observer_.OnLeadership(now.role, now.term, now.leader);
}

// If the last entry's term is unknown, the current term is used, so no anchor counts as proven.
void Driver::NoteElection() {
  const raft::Index last = raft_.Status().term_start - 1;
  options_.log_time->OnElected(cache_.TermAt(last).value_or(raft_.term()), last);
}

// The core starts as a follower, and only ticks and messages make it do anything but apply.
bool Driver::TakesPart() const { return !options_.fenced || KDB_MUTANT(not_fenced); }

void Driver::Tick() {
  if (failed_) return;
  Clock::Duration now = clock_.Monotonic();
  Clock::Duration late = now - next_tick_;
  // A process that stood still (SIGSTOP, a starved machine) knows nothing of the meantime, while
  // the messages that would tell it wait to be read: they come first. Counting the lost ticks would
  // make it campaign against a healthy leader; but this one counts, for where every tick is late,
  // too, somebody has to lead.
  bool stood_still = late > options_.election_timeout() / 2;
  Clock::Duration delay = stood_still ? Clock::Duration(options_.tick)
                                      : std::max(options_.tick - late, Clock::Duration(0));
  next_tick_ = now + delay;
  raft_role_.PostAfter(delay, [this] { Tick(); });
  if (late > kOldestClockSample) backlog_until_ = now + options_.tick;
  if (stood_still) {
    metrics_.late_ticks.Increment();
    writer_.ForgiveDelay(late);
    Drain();
    if (failed_) return;
  }
  NotePersisted();
  NoteApplied();
  if (TakesPart()) {
    raft_.SetTime(LeaseTime(clock_));
    MeasureDelay(now, late);
    raft_.Tick();
    Found();
  }
  CheckStall(now);
  CheckCordon(now);
  Cut(maintenance_.OnTick(now, applier_.spent()));
  ProcessReady();
  transfers_.Check(raft_, now);
  Publish();
  if (TakesPart()) CheckProgress();
}

void Driver::CheckProgress() {
  std::string why;
  {
    MutexLock lock(status_mu_);
    why = progress_.Tick(status_);
  }
  const size_t own = troubles_.count(Trouble::kStuck);
  if (troubles_.size() > own) why.clear();
  if (own > 0 || !why.empty()) SetTrouble(Trouble::kStuck, why);
}

// A new group has no leader to wait for, and with one candidate no votes are split. The others may
// start a little later: they are asked at every tick, until their own time-outs end.
void Driver::Found() {
  if (founding_ticks_ == 0) return;
  --founding_ticks_;
  if (raft_.Status().term > 0) {
    founding_ticks_ = 0;
  } else {
    raft_.Campaign();
  }
}

void Driver::MeasureDelay(Clock::Duration now, Clock::Duration late) {
  raft_.SetDelay(delays_.Tick(
      now, {.finished_sync = writer_.TakeLongestSync(),
            .unfinished_sync = now - writer_.WaitingSince().value_or(now) - writer_.WriteTime(),
            .read = options_.oldest_read ? options_.oldest_read() : Clock::Duration(0),
            .tick = late}));
}

void Driver::CheckStall(Clock::Duration now) {
  std::optional<Clock::Duration> since = writer_.WaitingSince();
  bool stalled = since && now - *since > options_.fsync_stall + writer_.WriteTime();
  if (stalled == std::exchange(stalled_, stalled)) return;
  if (stalled) metrics_.fsync_stalls.Increment();
  raft_.SetStalled(stalled);
  SetTrouble(Trouble::kLogStalled,
             stalled ? fmt::format("the log disk has not finished a sync for {:.1f} s",
                                   Seconds(now - *since))
                     : "");
}

void Driver::CheckCordon(Clock::Duration now) {
  const bool cordoned = now < cordoned_until_;
  if (cordoned == std::exchange(cordoned_, cordoned)) return;
  raft_.SetCordoned(cordoned);
  observer_.OnCordon(cordoned);
}

void Driver::CheckRoom() {
  raft_.SetDiskFull(troubles_.contains(Trouble::kDiskNearlyFull) || LacksRoom() != nullptr);
}

void Driver::Cut(raft::Index index) {
  if (index == 0 || options_.fenced) return;
  cache_.CutPrefix(index);
  writer_.CutPrefix(index);
}

void Driver::SetTrouble(Trouble trouble, const std::string& why) {
  const bool changed = std::exchange(troubles_[trouble], why) != why;
  if (why.empty()) troubles_.erase(trouble);
  if (!changed) return;
  std::string all;
  for (const auto& [_, text] : troubles_) all += (all.empty() ? "" : "; ") + text;
  observer_.OnDegraded(all, troubles_.contains(Trouble::kDiskNearlyFull) || LacksRoom() != nullptr);
}

void Driver::Fail(const absl::Status& status) {
  if (std::exchange(failed_, true)) return;
  FailPending(absl::AbortedError(fmt::format("outcome unknown: {}", status.ToString())),
              absl::UnavailableError(status.ToString()));
  observer_.OnFatal(status);
}

void Driver::FailPending(const absl::Status& proposals, const absl::Status& others) {
  proposals_.AbortExcept(Proposals::kNoTerm, std::string(proposals.message()));
  reads_.FailAll(others);
  transfers_.Finish(others);
}

void Driver::Publish() {
  raft::RaftStatus status = raft_.Status();
  maintenance_.Follow(status.progress, clock_.Monotonic());
  metrics_.Show(status);
  if (std::exchange(sickness_, status.vitals.sickness) != status.vitals.sickness) {
    observer_.OnSickness(status.vitals);
  }
  metrics_.outstanding.Set(static_cast<double>(admission_.used()));
  metrics_.apply_queue_bytes.Set(static_cast<double>(applier_.queued_bytes()));
  // Clients of a full leader wait while it hands over: the next one may have room.
  const bool handing_over = status.transferee != raft::kNoNode;
  if (!handing_over && room_.Update(status)) observer_.OnDisk(room_.status());
  const LogEnd end{cache_.LastIndex(), cache_.TermAt(cache_.LastIndex()).value_or(0)};
  MutexLock lock(status_mu_);
  status_ = std::move(status);
  end_ = end;
}

}  // namespace kdb::raftnode
