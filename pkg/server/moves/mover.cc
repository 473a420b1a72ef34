#include "pkg/server/moves/mover.h"

#include <fmt/format.h>

#include <algorithm>

#include "pkg/base/mutant.h"
#include "pkg/base/shortage.h"
#include "pkg/redis/table/internal_commands.h"
#include "pkg/shard/rescues.h"

namespace kdb::server {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kFirstRetry{100};
constexpr milliseconds kLongestRetry{3200};
constexpr milliseconds kRetryAfterDamage{60'000};
constexpr milliseconds kRateWindow{3000};
constexpr int kRestPerFreeze = 3;  // the rest between two freezes, in durations of the last freeze
constexpr milliseconds kLongestThaw{250};
// A pad exceeds the target's lead by this much, and a freeze lasts up to this much longer.
constexpr milliseconds kFirstMargin{10};

// The engine compresses and does not count what is still in memory, so this is a rough guess.
uint64_t KeysPerPortion(const kv::ShardState& state, const kv::AllCounts& counts,
                        size_t portion_bytes) {
  constexpr uint64_t kLeastBytesPerKey = 100;
  uint64_t keys = 1;  // moved slots count too: they take room until they are purged
  for (const kv::SlotCounts& slot : counts) keys += slot.keys;
  return portion_bytes / std::max(state.engine().ApproximateBytes() / keys, kLeastBytesPerKey);
}

}  // namespace

Mover::Mover(const MoverOptions& options, Parts parts)
    : options_(options),
      parts_(std::move(parts)),
      metrics_(parts_.metrics),
      random_(parts_.seed),
      log_(parts_.source, parts_.executor),
      settler_({parts_.gid, parts_.source, parts_.links, parts_.executor, parts_.clock,
                parts_.metrics, parts_.logger, ~parts_.seed}),
      table_(*shard::SlotTable::Build({})) {
  LookRegularly();
}

void Mover::SetCatalog(const catalog::Catalog& catalog) {
  if (catalog.version() <= table_->version()) return;
  auto table = shard::SlotTable::Build(catalog);
  if (!table.ok()) {
    return parts_.logger->error("slot migrations ignore catalog {}: {}", catalog.version(),
                                std::string(table.status().message()));
  }
  table_ = *std::move(table);
  if (sender_ != nullptr) sender_->SetCatalog(table_);
  settler_.SetCatalog(table_);
  Look();
}

void Mover::LookRegularly() {
  parts_.executor.PostAfter(options_.look_every, lifetime_.Guard([this] {
    settler_.Look();
    Look();
    LookRegularly();
  }));
}

void Mover::Look() {
  FollowTerm(parts_.source.SettledTerm());
  if (term_ == 0) return;
  const absl::StatusOr<kv::ShardState::SlotsView> slots = parts_.source.state().ReadSlots();
  if (IsShortage(slots.status())) return;  // the next look tries again
  if (!slots.ok()) return parts_.source.OnUnreadable(slots.status());
  const MoveFacts facts{.gid = parts_.gid,
                        .table = *table_,
                        .ownership = *slots->ownership,
                        .acknowledged = acknowledged_};
  Act(facts, *slots);
  Report(facts, *slots->counts);
  if (!reported_moves_ && attempt_ == nullptr && !announcing_since_) RetireSender();
}

void Mover::FollowTerm(raft::Term term) {
  if (term == term_) return;
  term_ = term;
  in_term_.Renew();
  if (attempt_ != nullptr && attempt_->exported()) metrics_.given_up.Increment();
  attempt_.reset();
  RetireSender();
  acknowledged_ = {};
  history_.clear();
  logging_ = false;
  step_failed_ = false;
  announcement_.Renew();
  announcing_since_.reset();
  unannounced_.reset();
  frozen_since_.reset();
  reported_news_ = 0;
  if (std::exchange(reported_moves_, false)) parts_.on_report({}, false);
}

void Mover::Act(const MoveFacts& facts, const kv::ShardState::SlotsView& view) {
  LeaveAbandonedTarget();
  for (const catalog::Move& move : table_->catalog().moves()) {
    if (attempt_ == nullptr || move.from() != parts_.gid || !move.cancelled()) continue;
    if (move.index() != attempt_->portion().move || move.to() != attempt_->portion().to) continue;
    EndAttempt(Obstacle{});
  }
  exec::SlotSet attempted;
  if (attempt_ != nullptr) {
    attempt_->Look();
    for (shard::Slot slot : attempt_->portion().slots) attempted.set(slot);
  }
  if (!logging_) {
    if (auto step = NextStep(facts, attempted, parts_.source.DiskIsShort())) LogStep(*step);
  }
  if (announcing_since_) return;
  unannounced_.reset();
  if (std::optional<HandedOver> handed_over = NextToAnnounce(facts)) {
    unannounced_ = {handed_over->move, handed_over->to};
    const History& history = history_[*unannounced_];
    if (history.announce_not_before <= parts_.clock.Monotonic()) Announce(*handed_over);
  } else if (attempt_ == nullptr && !logging_) {
    NoteThaw();
    StartAttempt(facts, view);
  }
}

// The sender goes too, or it would keep repeating its ops. Work for another group starts again.
void Mover::LeaveAbandonedTarget() {
  const bool attempted = attempt_ != nullptr && IsAbandoned(attempt_->portion().to);
  const bool announced = unannounced_ && IsAbandoned(unannounced_->second);
  if (!attempted && !announced) return;
  if (attempt_ != nullptr) EndAttempt(Obstacle{});
  announcement_.Renew();
  announcing_since_.reset();
  frozen_since_.reset();
  RetireSender();
}

void Mover::LogStep(const kv::MoveStep& step) {
  logging_ = true;
  log_.Log(step, in_term_.Guard([this, step](const absl::StatusOr<raft::Index>& index) {
    logging_ = false;
    const bool failed_before = std::exchange(step_failed_, !index.ok());
    if (index.ok()) return Look();
    // The next regular look tries again, so only the first failure in a row is a warning.
    parts_.logger->log(failed_before ? spdlog::level::debug : spdlog::level::warn,
                       "move {}: step {} of slots {} was not applied: {}", step.move,
                       static_cast<int>(step.kind), shard::FormatSlots(step.slots),
                       std::string(index.status().message()));
  }));
}

void Mover::Announce(HandedOver handed_over) {
  announcing_since_ = parts_.clock.Monotonic();
  const kv::ShardStats stats = parts_.source.state().stats();
  const wire::Import own{.kind = wire::ImportKind::kOwn,
                         .move = handed_over.move,
                         .rev = stats.rev,
                         .log_time_ms = stats.log_time_ms,
                         .slots = handed_over.slots,
                         .expired_until_ms = stats.hold.ExpiredUntil(stats.log_time_ms)};
  const uint64_t to = handed_over.to;
  Sender().Send(
      to, own,
      announcement_.Guard([this, handed_over = std::move(handed_over)](const auto& answer) {
        OnAnnounced(handed_over, answer.status());
      }));
}

void Mover::OnAnnounced(const HandedOver& handed_over, const absl::Status& status) {
  announcing_since_.reset();
  const MoveId id(handed_over.move, handed_over.to);
  History& history = history_[id];
  if (status.ok()) {
    for (shard::Slot slot : handed_over.slots) acknowledged_[slot] = handed_over.move;
    history.obstacle = {};
    // A command on all slots needs a moment in which none is frozen, and its proxy knows the
    // owners.
    if (frozen_since_) {
      const Clock::Duration now = parts_.clock.Monotonic();
      const auto rest =
          std::min<Clock::Duration>(kRestPerFreeze * (now - *frozen_since_), kLongestThaw);
      history.freeze_not_before = now + rest;
    }
    NoteThaw();
    parts_.logger->info("move {}: group {} owns slots {}", handed_over.move, handed_over.to,
                        shard::FormatSlots(handed_over.slots));
  } else {
    NoteObstacle(id, ObstacleAtTarget(handed_over.to, status));
    history.announce_not_before = parts_.clock.Monotonic() + kFirstRetry;
  }
  Look();
}

// The oldest move goes first, but one that waits for its target holds up no other.
void Mover::StartAttempt(const MoveFacts& facts, const kv::ShardState::SlotsView& view) {
  const kv::AllCounts& counts = *view.counts;
  for (const catalog::Move& move : table_->catalog().moves()) {
    if (move.from() != parts_.gid || move.cancelled()) continue;
    const History& history = history_[{move.index(), move.to()}];
    if (history.attempt_not_before > parts_.clock.Monotonic()) continue;
    // After a missed freeze a smaller portion has fewer changes to send.
    const int misses = std::min(history.missed_freezes, kMostFreezeDoublings);
    const size_t most = KDB_MUTANT(portion_is_unbounded) ? shard::kSlots : options_.portion_slots;
    std::vector<shard::Slot> slots =
        NextPortion(facts, counts, move, most >> misses,
                    KeysPerPortion(parts_.source.state(), counts, options_.portion_bytes));
    if (slots.empty()) continue;
    const auto open = kv::OldestOpenRound(slots, facts.ownership, *view.loans);
    if (open && parts_.source.LogNowMs() - open->since_ms > options_.loan_patience.count()) {
      NoteObstacle({move.index(), move.to()}, ObstacleOfRound(*open));
      continue;
    }
    const milliseconds freeze_limit = options_.freeze_limit * (1 << misses);
    const milliseconds margin = std::min(std::max(kFirstMargin, history.margin), freeze_limit / 4);
    attempt_ = std::make_unique<MoveAttempt>(
        MoveAttempt::Parts{options_, parts_.source, Sender(), parts_.executor, parts_.clock,
                           metrics_},
        MoveAttempt::Portion{move.index(), move.to(), std::move(slots), freeze_limit, margin,
                             shared_sent_ == MoveId(move.index(), move.to()), history.furthest,
                             history.freeze_not_before},
        [this](const std::optional<Obstacle>& obstacle) {
          EndAttempt(obstacle);
          Look();
        });
    return;
  }
}

void Mover::EndAttempt(const std::optional<Obstacle>& obstacle) {
  const std::unique_ptr<MoveAttempt> attempt = std::move(attempt_);
  const MoveId id(attempt->portion().move, attempt->portion().to);
  History& history = history_[id];
  history.bytes_sent += attempt->bytes_sent();
  history.furthest = obstacle ? attempt->furthest() : std::string();
  history.margin = attempt->NextMargin();
  frozen_since_ = attempt->frozen_since();
  if (!obstacle) {
    metrics_.slots.Increment(static_cast<double>(attempt->portion().slots.size()));
    history.keys_sent += attempt->keys_sent();
    history.obstacle = {};
    history.failures = 0;
    history.missed_freezes = 0;
    shared_sent_ = id;
    return;
  }
  StopNoting();
  if (attempt->exported()) metrics_.given_up.Increment();
  if (obstacle->wait == metapb::MoveProgress::NOTHING) return;  // cancelled
  if (frozen_since_) ++history.missed_freezes;
  NoteObstacle(id, *obstacle);
  const milliseconds pause =
      obstacle->wait == metapb::MoveProgress::DAMAGE
          ? kRetryAfterDamage
          : std::min(kFirstRetry * (1 << std::min(history.failures++, 10)), kLongestRetry);
  history.attempt_not_before = parts_.clock.Monotonic() + pause;
}

void Mover::NoteObstacle(const MoveId& id, const Obstacle& obstacle) {
  Obstacle& known = history_[id].obstacle;
  if (known.wait != obstacle.wait) {
    parts_.logger->warn("move {} to group {} waits for {}", id.first, id.second, obstacle.text);
  }
  known = obstacle;
}

void Mover::NoteThaw() {
  if (!frozen_since_) return;
  const Clock::Duration frozen = parts_.clock.Monotonic() - *std::exchange(frozen_since_, {});
  metrics_.freeze_seconds.Observe(std::chrono::duration<double>(frozen).count());
}

void Mover::Report(const MoveFacts& facts, const kv::AllCounts& counts) {
  std::vector<metapb::MoveReport> reports;
  size_t news = 0;
  for (const catalog::Move& move : table_->catalog().moves()) {
    if (move.from() != parts_.gid) continue;
    metapb::MoveReport& report = reports.emplace_back(ReportOf(facts, counts, move));
    FillProgress({move.index(), move.to()}, *report.mutable_progress());
    news += static_cast<size_t>(report.moved_size()) + (report.ended() ? 1 : 0);
  }
  std::erase_if(history_, [&](const auto& known) {
    return known.first != unannounced_ &&
           std::none_of(reports.begin(), reports.end(), [&](const metapb::MoveReport& report) {
             return known.first == MoveId(report.index(), report.to());
           });
  });
  const bool urgent = std::exchange(reported_news_, news) != news && news > 0;
  if (std::exchange(reported_moves_, !reports.empty()) || !reports.empty()) {
    parts_.on_report(std::move(reports), urgent);
  }
}

void Mover::FillProgress(const MoveId& id, metapb::MoveProgress& progress) {
  History& history = history_[id];
  const Clock::Duration now = parts_.clock.Monotonic();
  const bool attempted =
      attempt_ != nullptr && id == MoveId(attempt_->portion().move, attempt_->portion().to);
  progress.set_keys_sent(history.keys_sent + (attempted ? attempt_->keys_sent() : 0));
  progress.set_bytes_sent(history.bytes_sent + (attempted ? attempt_->bytes_sent() : 0));
  history.samples.emplace_back(now, progress.bytes_sent());
  while (now - history.samples.front().first > kRateWindow) history.samples.pop_front();
  if (const auto [then, bytes] = history.samples.front(); now - then >= options_.look_every) {
    progress.set_bytes_per_second(
        static_cast<uint64_t>(static_cast<double>(progress.bytes_sent() - bytes) /
                              std::chrono::duration<double>(now - then).count()));
  }

  Clock::Duration silence = attempted ? attempt_->Silence() : Clock::Duration::zero();
  if (id == unannounced_ && announcing_since_) silence = now - *announcing_since_;
  Obstacle obstacle = attempted && attempt_->exported() ? attempt_->obstacle() : history.obstacle;
  if (IsAbandoned(id.second)) {
    obstacle = {metapb::MoveProgress::TARGET,
                fmt::format("the quorum-loss recovery of group {}", id.second)};
  } else if (silence > kNoticeableSilence) {
    obstacle = ObstacleAtTarget(id.second, absl::UnavailableError(""));
  } else if (obstacle.text.empty() && !attempted && id != unannounced_ &&
             (attempt_ != nullptr || unannounced_)) {
    obstacle = {metapb::MoveProgress::ITS_TURN, "its turn"};
  }
  progress.set_wait(obstacle.wait);
  progress.set_waits_for(obstacle.text);
}

routing::ImportSender& Mover::Sender() {
  if (sender_ == nullptr) {
    sender_ =
        std::make_unique<routing::ImportSender>(parts_.links, parts_.executor, parts_.clock,
                                                Random(random_.Next()), options_.long_patience);
    sender_->SetCatalog(table_);
  }
  return *sender_;
}

bool Mover::IsAbandoned(uint64_t gid) const { return shard::IsAbandoned(table_->catalog(), gid); }

// A session that does not hear of this expires by itself.
void Mover::RetireSender() {
  if (sender_ == nullptr) return;
  StopNoting();
  sender_->CloseSessions();
  sender_.reset();
}

// Changes of scripts are noted from one portion to the next, so that each is sent once per move.
void Mover::StopNoting() {
  parts_.source.state().dirty().Stop();
  shared_sent_.reset();
}

}  // namespace kdb::server
