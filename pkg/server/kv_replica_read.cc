// KvReplica's reads: linearizable by ReadIndex, executed by the readers.
#include <optional>
#include <utility>

#include "pkg/base/damage.h"
#include "pkg/base/mutant.h"
#include "pkg/base/shortage.h"
#include "pkg/kv/prefetch/prefetcher.h"
#include "pkg/server/kv_replica.h"
#include "pkg/server/read_attempts.h"

namespace kdb::server {
namespace {

// After an early execution in vain, so many reads go without.
constexpr int kEarlyPause = 8;
// After a read that memory could not answer, so many are not tried there.
constexpr int kMemoryPause = 16;

bool IsOneCommand(std::string_view batch) {
  size_t commands = 0;
  return wire::AllCommands(batch, [&](std::string_view, size_t) { return ++commands == 1; });
}

}  // namespace

// As kv::ReadResult. The readers count the reply for as long as it is kept.
struct KvReplica::Executed {
  std::optional<Payload> reply;  // none: the state cannot be read
  bool needs_disk = false;
  bool needs_tick = false;
  bool needs_room = false;
};

// A read batch that is executed while its read point is being confirmed, which takes about as long.
// What was executed counts if nothing was applied in between: then the state was that of the point.
struct KvReplica::UnderWay {
  UnderWay(KvReplica& replica, std::string batch, uint64_t id, ReplyDone done)
      : use(replica.reads_.Use()),
        batch(std::move(batch)),
        id(id),
        done(std::move(done)),
        attempts(wire::LaneOf(id), kv::IsQuickRead(this->batch)) {}

  struct Early {
    Executed result;
    raft::Index applied = 0;  // the state had at least this
  };
  struct Point {
    absl::Status confirmed;   // or why not
    raft::Index applied = 0;  // then: not below the point
  };

  const std::shared_ptr<KvReplica> use;  // the replica waits for its end
  const std::string batch;
  const uint64_t id;
  ReplyDone done;         // called by whoever is second
  ReadAttempts attempts;  // used by the thread that executes it

  Mutex mu;
  bool tried_early ABSL_GUARDED_BY(mu) = false;
  std::optional<Early> early ABSL_GUARDED_BY(mu);
  std::optional<Point> point ABSL_GUARDED_BY(mu);
};

void KvReplica::Read(std::string batch, uint64_t id, ReplyDone done) {
  if (leads() && !proposer_.Synced()) {
    // Its answer would carry a time that lies behind: proxies reckon deadlines by it.
    return done(Payload(
        Refusal(batch, id, absl::UnavailableError("the members' clocks are not known yet"))));
  }
  auto start = env_.clock.Monotonic();
  auto timed = [this, start, done = std::move(done)](absl::StatusOr<Payload> reply) mutable {
    read_latency_.Observe(std::chrono::duration<double>(env_.clock.Monotonic() - start).count());
    done(std::move(reply));
  };
  // Shared by its execution and its confirmation, which run side by side.
  auto read = std::make_shared<UnderWay>(*this, std::move(batch), id, std::move(timed));
  if (read->attempts.quick() && memory_pause_.load(std::memory_order_relaxed) > 0) {
    memory_pause_.fetch_sub(1, std::memory_order_relaxed);
    read->attempts.NeedThread();
  }
  if (!BeginRead(read)) read->done(absl::UnavailableError("stopping"));
}

bool KvReplica::BeginRead(const std::shared_ptr<UnderWay>& read) {
  MutexLock lock(node_mu_);
  if (stopping_) return false;
  // A long walk would mostly be in vain, and be done twice.
  const bool early = leads() && !wire::OfWalks(read->id) &&
                     early_pause_.fetch_sub(1, std::memory_order_relaxed) <= 0;
  if (early) {
    early_pause_.store(0, std::memory_order_relaxed);
    MutexLock read_lock(read->mu);
    read->tried_early = true;
  }
  node().Read([this, read](const absl::Status& status) { OnReadPoint(read, status); });
  // Behind the node, which asks the others first.
  if (early) Post(read, &KvReplica::ExecuteEarly);
  return true;
}

bool KvReplica::IsAlone(const std::shared_ptr<UnderWay>& read) {
  if (wire::LaneOf(read->id) != wire::ReadLane::kFirst || !IsOneCommand(read->batch)) return false;
  MutexLock lock(lone_mu_);
  if (!lone_read_.expired()) return false;
  lone_read_ = read;
  return true;
}

void KvReplica::Post(const std::shared_ptr<UnderWay>& read, Execution execute) {
  const bool slow = state_->DiskIsSlow();
  const ReadAttempts::Attempt attempt = read->attempts.Next({slow, slow && IsAlone(read)});
  auto post = [this, read, execute, kind = attempt.kind] {
    readers_.Post([this, read, execute] { (this->*execute)(read); }, kind);
  };
  attempt.after_prefetch ? prefetcher_->AddRead(read->batch, std::move(post)) : post();
}

void KvReplica::PostAfterMiss(const std::shared_ptr<UnderWay>& read, Execution execute) {
  // With a slow disk, the threads may be waiting for it.
  if (read->attempts.quick() && !state_->DiskIsSlow()) {
    memory_pause_.store(kMemoryPause, std::memory_order_relaxed);
  }
  read->attempts.NoteMiss();
  Post(read, execute);
}

void KvReplica::PostToThread(const std::shared_ptr<UnderWay>& read, Execution execute) {
  if (read->attempts.quick()) memory_pause_.store(kMemoryPause, std::memory_order_relaxed);
  read->attempts.NeedThread();
  Post(read, execute);
}

void KvReplica::PostLarge(const std::shared_ptr<UnderWay>& read, Execution execute) {
  read->attempts.NoteTooLarge();
  Post(read, execute);
}

void KvReplica::ExecuteEarly(const std::shared_ptr<UnderWay>& read) {
  UnderWay::Early early;
  early.applied = state_->applied_index();  // before the snapshot is taken
  early.result = ReadState(*read);
  if (early.result.needs_disk) return PostAfterMiss(read, &KvReplica::ExecuteEarly);
  {
    MutexLock lock(read->mu);
    read->early = std::move(early);
    if (!read->point.has_value()) return;
  }
  FinishRead(read);
}

void KvReplica::OnReadPoint(const std::shared_ptr<UnderWay>& read, const absl::Status& status) {
  {
    MutexLock lock(read->mu);
    read->point = {.confirmed = status, .applied = state_->applied_index()};
    if (read->tried_early && !read->early.has_value()) return;
  }
  FinishRead(read);
}

// Called by whoever was second. An answer may write to a socket: not under the lock.
void KvReplica::FinishRead(const std::shared_ptr<UnderWay>& read) {
  std::optional<UnderWay::Early> early;
  UnderWay::Point point;
  {
    MutexLock lock(read->mu);
    early = std::move(read->early);
    point = *read->point;
  }
  if (!point.confirmed.ok()) return Refuse(*read, point.confirmed);
  const bool newest =
      early && (early->applied >= point.applied || KDB_MUTANT(early_read_counts_always));
  if (early && early->result.needs_room) return PostLarge(read, &KvReplica::ExecuteRead);
  if (newest && !early->result.needs_tick) return Answer(*read, std::move(early->result));
  if (early) early_pause_.store(kEarlyPause, std::memory_order_relaxed);
  Post(read, &KvReplica::ExecuteRead);
}

KvReplica::Executed KvReplica::ReadState(const UnderWay& read, kv::ExpiredKeys expired) {
  auto subscribers = [this] { return Subscribers().All(); };
  absl::StatusOr<kv::ReadResult> result =
      state_->Read(read.batch, read.id, [this] { return proposer_.NowMs(); },
                   {.expired = expired,
                    .on_miss = read.attempts.last().on_miss,
                    .quick = read.attempts.quick(),
                    .no_room = no_room_.load(std::memory_order_relaxed),
                    .calendar = proposer_.Calendar().value_or(exec::LogCalendar()),
                    .subscribers = absl::FunctionRef<std::string()>(subscribers),
                    .room = readers_.room(read.attempts.last().kind)});
  if (result.ok()) {
    return {.reply = readers_.Track(Payload(std::move(result->reply))),
            .needs_disk = result->needs_disk,
            .needs_tick = result->needs_tick,
            .needs_room = result->needs_room};
  }
  // The next read may find a descriptor again.
  if (!IsShortage(result.status())) OnFatal(WithContext("reading the state", result.status()));
  return {};
}

void KvReplica::Answer(UnderWay& read, Executed executed) const {
  if (executed.reply.has_value() && !failed_) return read.done(*std::move(executed.reply));
  Refuse(read, absl::UnavailableError("the state cannot be read"));
}

void KvReplica::Refuse(UnderWay& read, const absl::Status& why) const {
  read.done(Payload(Refusal(read.batch, read.id, why)));
}

void KvReplica::ExecuteRead(const std::shared_ptr<UnderWay>& read) {
  Executed result = ReadState(*read);
  if (result.needs_disk) return PostAfterMiss(read, &KvReplica::ExecuteRead);
  if (result.needs_room) return PostLarge(read, &KvReplica::ExecuteRead);
  if (!result.needs_tick) return Answer(*read, std::move(result));
  // Something expired by this clock but not by log time: log time moves first, so that it never
  // runs backwards over a fail-over (design 4). Without room for a tick it stays: nobody was told
  // that these keys are gone, and the read would else be refused for as long as the disk is full.
  proposer_.Propose(kv::EntryKind::kTick, {}, [this, read](const absl::StatusOr<Payload>& ticked) {
    if (raftnode::IsDiskFull(ticked.status())) {
      return PostToThread(read, &KvReplica::ExecuteReadByLogTime);
    }
    if (!ticked.ok()) return Refuse(*read, ticked.status());
    ReadBehindTick(read);
  });
}

// Once readers see the tick. Not by the clock again: more keys would have expired, and a read of
// many never end.
void KvReplica::ReadBehindTick(const std::shared_ptr<UnderWay>& read) {
  MutexLock lock(node_mu_);
  if (stopping_) return read->done(absl::UnavailableError("stopping"));
  node().Read([this, read](const absl::Status& status) {
    if (!status.ok()) return Refuse(*read, status);
    PostToThread(read, &KvReplica::ExecuteReadByLogTime);
  });
}

void KvReplica::ExecuteReadByLogTime(const std::shared_ptr<UnderWay>& read) {
  Executed result = ReadState(*read, kv::ExpiredKeys::kShow);
  if (result.needs_disk) return PostAfterMiss(read, &KvReplica::ExecuteReadByLogTime);
  if (result.needs_room) return PostLarge(read, &KvReplica::ExecuteReadByLogTime);
  Answer(*read, std::move(result));
}

}  // namespace kdb::server
