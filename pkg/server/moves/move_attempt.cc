#include "pkg/server/moves/move_attempt.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "pkg/base/mutant.h"
#include "pkg/base/shortage.h"
#include "pkg/kv/time_crossing.h"
#include "pkg/storage/system_record.h"

namespace kdb::server {
namespace {

using Progress = metapb::MoveProgress;

constexpr std::chrono::seconds kShortPatience{10};  // with a silent target
constexpr size_t kSmallOpDivisor = 4;
constexpr int kMostSlowAnswers = 4;  // to the question for the target's time
// An op that met an election took long, but was no work.
constexpr std::chrono::milliseconds kLongestPause{200};
constexpr std::chrono::microseconds kFirstLoanPause{100};
constexpr std::chrono::milliseconds kLongestLoanPause{10};

Clock::Duration NextLoanPause(Clock::Duration pause) {
  return std::min<Clock::Duration>(2 * pause, kLongestLoanPause);
}

}  // namespace

MoveMetrics::MoveMetrics(obs::Registry& registry)
    : slots(registry.AddCounter("kdb_move_slots_total", "Slots handed over to other groups")),
      bytes(registry.AddCounter("kdb_move_bytes_total", "Bytes of records sent to other groups")),
      progress(registry.AddCounter(
          "kdb_move_progress_bytes_total",
          "Bytes of records sent to other groups, without changes and repeated copies")),
      passes(registry.AddCounter("kdb_move_rounds_total",
                                 "Passes in which slots, or their changes, were sent")),
      given_up(registry.AddCounter("kdb_move_attempts_given_up_total",
                                   "Attempts to migrate slots that ended before the handover")),
      freeze_seconds(registry.AddLatency(
          "kdb_move_freeze_seconds", "Time from the freeze of slots until a group serves them")) {}

Obstacle ObstacleAtTarget(uint64_t gid, const absl::Status& error) {
  if (absl::IsResourceExhausted(error)) {
    return {Progress::ROOM, fmt::format("room on the disks of group {}", gid)};
  }
  if (absl::IsUnimplemented(error)) {
    return {Progress::UPGRADE,
            fmt::format("the upgrade of all members of group {}, which must all be up", gid)};
  }
  if (absl::IsUnavailable(error)) {
    return {Progress::TARGET, fmt::format("a leader of group {} that answers", gid)};
  }
  return {Progress::TARGET, fmt::format("group {}: {}", gid, std::string(error.message()))};
}

Obstacle ObstacleOfRound(const kv::OpenRound& round) {
  return {Progress::SOURCE,
          fmt::format("the end of a cross-shard transaction, which needs group {}",
                      fmt::join(round.groups, " and group "))};
}

MoveAttempt::MoveAttempt(const Parts& parts, Portion portion, Done done)
    : parts_(parts),
      portion_(std::move(portion)),
      done_(std::move(done)),
      log_(parts.source, parts.executor) {
  Ask();
}

// The ops of a precious attempt have a deadline of their own.
void MoveAttempt::Look() {
  if (phase_ == Phase::kEnded || Silence() <= kNoticeableSilence) return;
  backlog_.Release();
  if (Silence() > kShortPatience && !IsPrecious()) {
    Finish(ObstacleAtTarget(portion_.to, absl::UnavailableError("")));
  }
}

Clock::Duration MoveAttempt::Silence() const {
  return in_flight_ == 0 ? Clock::Duration::zero() : parts_.clock.Monotonic() - last_heard_;
}

void MoveAttempt::Ask() {
  wire::Import question = NewImport(wire::ImportKind::kBegin);
  question.slots.clear();
  Send(question);
}

void MoveAttempt::Export() {
  Log(kv::MoveStep::Kind::kExport, [this](raft::Index index) {
    attempt_ = last_export_ = index;
    phase_ = Phase::kPasses;
    parts_.source.state().dirty().Start(portion_.slots, portion_.shared_sent);
    wire::Import begin = NewImport(wire::ImportKind::kBegin);
    pad_.value().AddToBegin(begin);
    Send(begin);
    StartPass();
  });
}

void MoveAttempt::StartPass() {
  ++passes_;
  parts_.metrics.passes.Increment();
  kv::ShardState& state = parts_.source.state();
  pass_.emplace(state.engine(), state.dirty().Take());
  backlog_.BeginPass();
  Pump();
}

void MoveAttempt::Pump() {
  // Clients of the target wait while it executes an op.
  const size_t window = HoldsBack() ? 1 : parts_.options.ops_in_flight;
  const size_t op_bytes = parts_.options.op_bytes / (HoldsBack() ? kSmallOpDivisor : 1);
  while (!pass_->done() && in_flight_ < window) {
    const uint64_t scanned_before = pass_->scanned_bytes();
    const absl::StatusOr<std::string> changes = pass_->Next(op_bytes);
    if (!changes.ok()) return OnReadError(changes.status());
    if (passes_ == 1) keys_sent_ = pass_->keys();
    CountProgress(pass_->scanned_bytes() - scanned_before);
    if (phase_ == Phase::kPasses) backlog_.Follow(*pass_);
    if (changes->empty()) continue;
    wire::Import put = NewImport(wire::ImportKind::kPut);
    put.changes = *changes;
    bytes_sent_ += changes->size();
    parts_.metrics.bytes.Increment(static_cast<double>(changes->size()));
    Send(put);
  }
  if (!pass_->done()) return;
  if (phase_ == Phase::kLastPass) return Seal();
  if (in_flight_ == 0) EndPass();
}

bool MoveAttempt::HoldsBack() const {
  return phase_ == Phase::kPasses && !backlog_.hurries() && pacer_.holds_back();
}

void MoveAttempt::EndPass() { backlog_.CaughtUp() ? FreezeOrWait() : StartPass(); }

void MoveAttempt::CountProgress(uint64_t scanned_bytes) {
  if (scanned_bytes == 0) return;
  // A slot that has started again no longer waits for the obstacle of an earlier freeze.
  hindered_since_.reset();
  obstacle_ = {};
  if (pass_->cursor() <= furthest_) return;
  furthest_ = pass_->cursor();
  parts_.metrics.progress.Increment(static_cast<double>(scanned_bytes));
}

bool MoveAttempt::Outlasts(Obstacle obstacle) {
  const Clock::Duration now = parts_.clock.Monotonic();
  if (!hindered_since_) hindered_since_ = now;
  obstacle_ = std::move(obstacle);
  if (IsPrecious() && now - *hindered_since_ < parts_.options.long_patience) return true;
  Finish(obstacle_);
  return false;
}

// Slow loans may overlap without end, so the wait has a limit too.
void MoveAttempt::FreezeOrWait() {
  const Clock::Duration now = parts_.clock.Monotonic();
  if (now < freeze_not_before_) return PutOffFreeze(freeze_not_before_ - now);
  const absl::StatusOr<kv::ShardState::SlotsView> slots = parts_.source.state().ReadSlots();
  if (!slots.ok()) return OnReadError(slots.status());
  const auto open = kv::OldestOpenRound(portion_.slots, *slots->ownership, *slots->loans);
  if (!open) return Freeze();
  const std::chrono::milliseconds age(parts_.source.LogNowMs() - open->since_ms);
  if (age < freeze_limit_ / 2) return Freeze();
  if (age > parts_.options.loan_patience) {
    if (Outlasts(ObstacleOfRound(*open))) PutOffFreeze();
    return;
  }
  if (!freeze_put_off_since_) freeze_put_off_since_ = now;
  now - *freeze_put_off_since_ > parts_.options.loan_patience ? Freeze() : PutOffFreeze();
}

void MoveAttempt::PutOffFreeze(Clock::Duration pause) {
  backlog_.Release();
  parts_.executor.PostAfter(std::min<Clock::Duration>(pause, kLongestLoanPause),
                            lifetime_.Guard([this] { StartPass(); }));
}

void MoveAttempt::Freeze() {
  phase_ = Phase::kFreezing;
  frozen_since_ = parts_.clock.Monotonic();
  freeze_put_off_since_.reset();
  awaited_.reset();
  parts_.executor.PostAfter(freeze_limit_, in_freeze_.Guard([this] { OnMissedFreeze(); }));
  Log(kv::MoveStep::Kind::kFreeze, in_freeze_.Guard([this](raft::Index) {
    backlog_.Release();
    AwaitLoans(kFirstLoanPause);
  }));
}

// Another export serves the slots again. The target hears nothing of it: puts may follow a seal,
// and the next seal replaces that one.
void MoveAttempt::OnMissedFreeze() {
  if (phase_ == Phase::kHandingOver) return;
  const Obstacle slow{Progress::TARGET,
                      fmt::format("group {}, which did not take the last changes within {} ms",
                                  portion_.to, freeze_limit_.count())};
  if (!Outlasts(awaited_ ? ObstacleOfRound(*awaited_) : slow)) return;
  phase_ = Phase::kThawing;
  in_freeze_.Renew();
  backlog_.Release();
  freeze_limit_ =
      std::min(2 * freeze_limit_, parts_.options.freeze_limit * (1 << kMostFreezeDoublings));
  Log(kv::MoveStep::Kind::kExport, [this, since = frozen_since_.value()](raft::Index index) {
    const Clock::Duration now = parts_.clock.Monotonic();
    parts_.metrics.freeze_seconds.Observe(std::chrono::duration<double>(now - since).count());
    frozen_since_.reset();
    freeze_not_before_ = now + freeze_limit_;
    last_export_ = index;
    phase_ = Phase::kPasses;
    Pump();  // the last pass may have changes left
  });
}

// A frozen slot is not lent again, but a return still changes its records and counts.
void MoveAttempt::AwaitLoans(Clock::Duration pause) {
  const kv::ShardState& state = parts_.source.state();
  const absl::StatusOr<kv::ShardState::SlotsView> slots = state.ReadSlots();
  if (!slots.ok()) return OnReadError(slots.status());
  awaited_ = kv::OldestOpenRound(portion_.slots, *slots->ownership, *slots->loans);
  if (awaited_) {
    return parts_.executor.PostAfter(
        pause, in_freeze_.Guard([this, pause] { AwaitLoans(NextLoanPause(pause)); }));
  }
  const absl::StatusOr<storage::SystemRecord> written = storage::ReadSystemRecord(state.engine());
  if (!written.ok()) return OnReadError(written.status());
  AwaitNoted(written->applied_index, kFirstLoanPause);
}

// Reads see a return a moment before its records are noted as dirty.
void MoveAttempt::AwaitNoted(raft::Index index, Clock::Duration pause) {
  if (parts_.source.state().applied_index() < index) {
    return parts_.executor.PostAfter(
        pause, in_freeze_.Guard([this, index, pause] { AwaitNoted(index, NextLoanPause(pause)); }));
  }
  phase_ = Phase::kLastPass;
  StartPass();
}

void MoveAttempt::Seal() {
  const absl::StatusOr<kv::ShardState::SlotsView> slots = parts_.source.state().ReadSlots();
  if (!slots.ok()) return OnReadError(slots.status());
  seal_ = NewImport(wire::ImportKind::kSeal);
  for (shard::Slot slot : portion_.slots) {
    const kv::SlotCounts& counts = (*slots->counts)[slot];
    seal_.counts.push_back({counts.keys, counts.expires, counts.deletion});
  }
  kv::MovePad& pad = pad_.value();
  if (!pad.AddToSeal(parts_.source.state().stats().hold, seal_)) {
    return Finish(
        Obstacle{Progress::SOURCE, "a new attempt, because the expiry pause has changed"});
  }
  if (pad.lag_to_await().count() > 0) {
    in_freeze_.Renew();
    parts_.executor.PostAfter(freeze_limit_ + pad.lag_to_await(),
                              in_freeze_.Guard([this] { OnMissedFreeze(); }));
  }
  phase_ = Phase::kSealed;
  Send(seal_);
  if (KDB_MUTANT(hand_over_before_seal)) HandOver();
}

// The wait counts towards the limit of the freeze, except for a lag that a long attempt awaits.
// After a jump of either log time, a new attempt measures the lead again, and the slots are served
// meanwhile.
void MoveAttempt::OnSealed(int64_t sent_ms, int64_t target_ms) {
  kv::MovePad& pad = pad_.value();
  const std::optional<std::chrono::milliseconds> pause = pad.PauseAfterSeal(sent_ms, target_ms);
  if (!pause) return HandOver();
  const bool jumped = *pause > pad.lag_to_await() + freeze_limit_ / 2;
  if (pad.outgrown() || (jumped && !KDB_MUTANT(jump_prolongs_freeze))) {
    return Finish(Obstacle{
        Progress::TARGET,
        fmt::format("group {}, whose clock or delay has changed during the attempt", portion_.to)});
  }
  parts_.executor.PostAfter(*pause, in_freeze_.Guard([this] { Send(seal_); }));
}

void MoveAttempt::HandOver() {
  phase_ = Phase::kHandingOver;
  Log(kv::MoveStep::Kind::kHandOver, [this](raft::Index) { Finish(std::nullopt); });
}

wire::Import MoveAttempt::NewImport(wire::ImportKind kind) const {
  const kv::ShardStats stats = parts_.source.state().stats();
  wire::Import import{.kind = kind,
                      .move = portion_.move,
                      .attempt = attempt_,
                      .level = stats.apply_level,
                      .slots = portion_.slots};
  if (kind != wire::ImportKind::kPut) {
    // The stats can lag a moment behind the applied index that AwaitNoted has seen.
    import.log_time_ms = parts_.source.state().applied_log_time_ms();
    import.expired_until_ms = stats.hold.ExpiredUntil(import.log_time_ms);
    import.clock = {.right_from_ms = right_from_ms_,
                    .held_since_ms = kv::HeldSince(stats.hold, import.log_time_ms)};
  }
  return import;
}

void MoveAttempt::Send(const wire::Import& import) {
  if (in_flight_++ == 0) last_heard_ = parts_.clock.Monotonic();
  parts_.sender.Send(portion_.to, import,
                     lifetime_.Guard([this, sent_ms = parts_.source.LogNowMs()](
                                         const auto& answer) { OnAnswer(answer, sent_ms); }));
}

// The target answers in the source's log time. If that differs, a wrong time would spread to the
// target, or expire the keys there too early. The last question measures the difference that the
// target then makes up for.
void MoveAttempt::OnAnswer(const absl::StatusOr<routing::ImportSender::Answer>& answer,
                           int64_t sent_ms) {
  --in_flight_;
  const Clock::Duration now = parts_.clock.Monotonic();
  const Clock::Duration took = now - std::exchange(last_heard_, now);
  if (!answer.ok()) return Finish(ObstacleAtTarget(portion_.to, answer.status()));
  pacer_.Observe(now, parts_.source.state().stats().rev + answer->rev);
  const int64_t target_ms = answer->log_time_ms;
  const bool asked = phase_ == Phase::kAsking;
  // The question's delay would become part of the pad, and so of the freeze.
  if (asked && took > 2 * portion_.margin && ++slow_answers_ < kMostSlowAnswers) return Ask();
  const int64_t expected_ms = target_ms + skew_ms_;
  const int64_t behind_ms =
      std::max(sent_ms, std::min(expected_ms, parts_.source.LogNowMs())) - expected_ms;
  if (std::abs(behind_ms) > (asked ? kv::kMaxWallSkewMs : parts_.options.max_skew.count())) {
    return FinishForClocks(behind_ms + skew_ms_);
  }
  if (asked) {
    // An offset would shift all times. A pad leaves the distant ones exact.
    pad_.emplace(sent_ms, target_ms, portion_.margin);
    skew_ms_ = behind_ms;
    return Export();
  }
  if (HoldsBack() && in_flight_ == 0 && !pass_->done()) {
    return parts_.executor.PostAfter(
        std::min<Clock::Duration>(pacer_.RestAfter(took), kLongestPause),
        lifetime_.Guard([this] { Pump(); }));
  }
  if (phase_ == Phase::kPasses || phase_ == Phase::kLastPass) return Pump();
  if (phase_ == Phase::kSealed && in_flight_ == 0) OnSealed(sent_ms, target_ms);
}

void MoveAttempt::FinishForClocks(int64_t behind_ms) {
  Finish(Obstacle{
      Progress::CLOCKS,
      fmt::format("the clocks: the time of group {} is {} s {} that of the source", portion_.to,
                  (std::abs(behind_ms) + 500) / 1000, behind_ms > 0 ? "behind" : "ahead of")});
}

void MoveAttempt::Log(kv::MoveStep::Kind kind, absl::AnyInvocable<void(raft::Index)> then) {
  const kv::MoveStep step{.kind = kind,
                          .move = portion_.move,
                          .attempt = last_export_,
                          .peer = kind == kv::MoveStep::Kind::kExport ? portion_.to : 0,
                          .slots = portion_.slots};
  log_.Log(step, lifetime_.Guard([this, then = std::move(then)](
                                     const absl::StatusOr<raft::Index>& index) mutable {
    if (index.ok()) return then(*index);
    Finish(Obstacle{Progress::SOURCE,
                    fmt::format("the source's log: {}", std::string(index.status().message()))});
  }));
}

// Counts that do not match may be wrong on every replica, so they stop the move and not the
// replica.
void MoveAttempt::OnReadError(const absl::Status& error) {
  if (!absl::IsAborted(error) && !IsShortage(error)) parts_.source.OnUnreadable(error);
  Finish(Obstacle{IsShortage(error) ? Progress::SOURCE : Progress::DAMAGE,
                  fmt::format("a leader of the source that can read its records: {}",
                              std::string(error.message()))});
}

void MoveAttempt::Finish(std::optional<Obstacle> obstacle) {
  phase_ = Phase::kEnded;
  lifetime_.Renew();
  in_freeze_.Renew();
  parts_.executor.Post(lifetime_.Guard(
      [done = std::move(done_), obstacle = std::move(obstacle)]() mutable { done(obstacle); }));
}

}  // namespace kdb::server
