#include "pkg/server/read_path.h"

#include <chrono>
#include <optional>
#include <utility>

#include "pkg/base/damage.h"
#include "pkg/base/mutant.h"
#include "pkg/base/shortage.h"
#include "pkg/kv/prefetch/prefetcher.h"
#include "pkg/server/read_attempts.h"

namespace kdb::server {
namespace {

// After an early attempt in vain, this many reads have none.
constexpr int kEarlyPause = 8;
// After a quick read has needed a reader thread, this many go to one at once.
constexpr int kMemoryPause = 16;

bool IsOneCommand(std::string_view batch) {
  size_t commands = 0;
  return wire::AllCommands(batch, [&](std::string_view, size_t) { return ++commands == 1; });
}

}  // namespace

// A read passes through these in order, and may skip some.
enum class ReadStage : uint8_t {
  kEarly,      // Raft is still confirming the read point
  kConfirmed,  // keys expire by the leader's clock
  kAfterTick,  // keys expire only by the applied entries, or a read of many keys might never end
};

// As kv::ReadResult. The readers count the reply for as long as it is kept.
struct ReadPath::Result {
  std::optional<Payload> reply = {};  // none: the state cannot be read
  bool needs_disk = false;
  bool needs_tick = false;
  bool needs_room = false;
  raft::Index applied = 0;  // the state had at least this
};

struct ReadPath::UnderWay {
  UnderWay(ReadPath& path, std::string batch, uint64_t id, Done done)
      : use(path.uses_.Use()),
        began(path.parts_.clock.Monotonic()),
        batch(std::move(batch)),
        id(id),
        done(std::move(done)),
        attempts(wire::LaneOf(id), kv::IsQuickRead(this->batch)) {}

  const std::shared_ptr<ReadPath> use;  // AwaitReads waits for its end
  const Clock::Duration began;
  const std::string batch;
  const uint64_t id;
  Done done;

  // The thread that executes the read owns these fields.
  ReadStage stage = ReadStage::kConfirmed;
  ReadAttempts attempts;
  Result early;

  // The confirmation of the read point sets these fields.
  absl::Status confirmed;
  raft::Index applied_at_point = 0;  // not below the read point

  std::atomic<int> joins_left = 1;  // the thread that takes it to 0 owns all fields
};

ReadPath::ReadPath(raftnode::RaftNode& node, Parts parts)
    : parts_(std::move(parts)),
      latency_(parts_.metrics.AddLatency(
          "kdb_shard_read_seconds", "Time of one read batch on the leader, including ReadIndex")),
      node_(&node) {}

void ReadPath::Stop() {
  MutexLock lock(node_mu_);
  node_ = nullptr;
}

void ReadPath::Read(std::string batch, uint64_t id, Done done) {
  if (leads() && !parts_.proposer.Synced()) {
    // The reply would carry a time that lags, and proxies compute deadlines from that time.
    return done(Payload(parts_.refusal(
        batch, id, absl::UnavailableError("the members' clocks are not known yet"))));
  }
  const auto read = std::make_shared<UnderWay>(*this, std::move(batch), id, std::move(done));
  if (read->attempts.quick() && memory_pause_.load(std::memory_order_relaxed) > 0) {
    memory_pause_.fetch_sub(1, std::memory_order_relaxed);
    read->attempts.NeedThread();
  }
  if (!Begin(read)) Finish(*read, absl::UnavailableError("stopping"));
}

bool ReadPath::Begin(const SharedRead& read) {
  MutexLock lock(node_mu_);
  if (node_ == nullptr) return false;
  // A long walk would mostly be in vain, and be done twice.
  const bool early = leads() && !wire::OfWalks(read->id) &&
                     early_pause_.fetch_sub(1, std::memory_order_relaxed) <= 0;
  if (early) {
    early_pause_.store(0, std::memory_order_relaxed);
    read->stage = ReadStage::kEarly;
    read->joins_left = 2;
  }
  node_->Read([this, read](const absl::Status& status) {
    read->confirmed = status.ok() ? parts_.proposer.CheckFloor() : status;
    read->applied_at_point = parts_.state.applied_index();
    Join(read);
  });
  // After the node's task, so that the node asks the other replicas first.
  if (early) Post(read);
  return true;
}

void ReadPath::Post(const SharedRead& read) {
  const bool slow = parts_.state.DiskIsSlow();
  const ReadAttempts::Attempt attempt = read->attempts.Next({slow, slow && IsAlone(read)});
  auto post = [this, read, kind = attempt.kind] {
    parts_.readers.Post([this, read] { Execute(read); }, kind);
  };
  attempt.after_prefetch ? parts_.prefetcher->AddRead(read->batch, std::move(post)) : post();
}

void ReadPath::PostAfterMiss(const SharedRead& read) {
  // With a slow disk, the reader threads may be waiting for it.
  if (read->attempts.quick() && !parts_.state.DiskIsSlow()) {
    memory_pause_.store(kMemoryPause, std::memory_order_relaxed);
  }
  read->attempts.NoteMiss();
  Post(read);
}

bool ReadPath::IsAlone(const SharedRead& read) {
  if (wire::LaneOf(read->id) != wire::ReadLane::kFirst || !IsOneCommand(read->batch)) return false;
  MutexLock lock(lone_mu_);
  if (!lone_read_.expired()) return false;
  lone_read_ = read;
  return true;
}

void ReadPath::Execute(const SharedRead& read) {
  Result result = ReadState(*read);
  if (result.needs_disk) return PostAfterMiss(read);
  if (read->stage != ReadStage::kEarly) return Proceed(read, std::move(result));
  read->early = std::move(result);
  Join(read);
}

ReadPath::Result ReadPath::ReadState(const UnderWay& read) {
  const raft::Index applied = parts_.state.applied_index();  // before the snapshot is taken
  const bool ticked = read.stage == ReadStage::kAfterTick;
  auto subscribers = [this] { return parts_.subscribers.All(); };
  absl::StatusOr<kv::ReadResult> result =
      parts_.state.Read(read.batch, read.id, [this] { return parts_.proposer.NowMs(); },
                        {.expired = ticked ? kv::ExpiredKeys::kShow : kv::ExpiredKeys::kHide,
                         .on_miss = read.attempts.last().on_miss,
                         .quick = read.attempts.quick(),
                         .no_room = parts_.no_room.load(std::memory_order_relaxed),
                         .calendar = parts_.proposer.Calendar().value_or(exec::LogCalendar()),
                         .subscribers = absl::FunctionRef<std::string()>(subscribers),
                         .room = parts_.readers.room(read.attempts.last().kind)});
  if (result.ok()) {
    return {.reply = parts_.readers.Track(Payload(std::move(result->reply))),
            .needs_disk = result->needs_disk,
            .needs_tick = result->needs_tick,
            .needs_room = result->needs_room,
            .applied = applied};
  }
  // The next read may find a descriptor again.
  if (!IsShortage(result.status())) {
    parts_.on_fatal(WithContext("reading the state", result.status()));
  }
  return {.applied = applied};
}

void ReadPath::Join(const SharedRead& read) {
  if (--read->joins_left > 0) return;
  Result early = std::move(read->early);
  if (!read->confirmed.ok()) return Refuse(*read, read->confirmed);
  if (read->stage != ReadStage::kEarly) return Post(read);
  read->stage = ReadStage::kConfirmed;
  const bool stale =
      early.applied < read->applied_at_point && !KDB_MUTANT(early_read_counts_always);
  const bool in_vain = !early.needs_room && (stale || early.needs_tick);
  if (!in_vain) return Proceed(read, std::move(early));
  early_pause_.store(kEarlyPause, std::memory_order_relaxed);
  Post(read);
}

void ReadPath::Proceed(const SharedRead& read, Result result) {
  if (result.needs_room) {
    read->attempts.NoteTooLarge();
    return Post(read);
  }
  if (result.needs_tick && read->stage != ReadStage::kAfterTick) return Tick(read);
  if (result.reply.has_value() && !parts_.failed) return Finish(*read, *std::move(result.reply));
  Refuse(*read, absl::UnavailableError("the state cannot be read"));
}

// A key has expired by the leader's clock, but not by the applied entries. The next leader could
// bring it back, so the leader logs its time before it answers.
void ReadPath::Tick(const SharedRead& read) {
  read->stage = ReadStage::kAfterTick;
  auto on_tick = [this, read](const absl::StatusOr<Payload>& ticked) {
    // No client has seen these keys as expired, so they may stay while the disk is full. Otherwise
    // the read would be refused for that long.
    if (raftnode::IsDiskFull(ticked.status())) return PostAfterTick(read);
    if (!ticked.ok()) return Refuse(*read, ticked.status());
    MutexLock lock(node_mu_);
    if (node_ == nullptr) return Finish(*read, absl::UnavailableError("stopping"));
    // Reads see the tick from the next read point on.
    node_->Read([this, read](const absl::Status& status) {
      status.ok() ? PostAfterTick(read) : Refuse(*read, status);
    });
  };
  parts_.proposer.Propose(kv::EntryKind::kTick, {}, std::move(on_tick));
}

void ReadPath::PostAfterTick(const SharedRead& read) {
  if (read->attempts.quick()) memory_pause_.store(kMemoryPause, std::memory_order_relaxed);
  read->attempts.NeedThread();
  Post(read);
}

void ReadPath::Refuse(UnderWay& read, const absl::Status& why) {
  Finish(read, Payload(parts_.refusal(read.batch, read.id, why)));
}

void ReadPath::Finish(UnderWay& read, absl::StatusOr<Payload> reply) {
  latency_.Observe(std::chrono::duration<double>(parts_.clock.Monotonic() - read.began).count());
  read.done(std::move(reply));
}

}  // namespace kdb::server
