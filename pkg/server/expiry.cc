#include "pkg/server/expiry.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "pkg/base/shortage.h"

namespace kdb::server {
namespace {

constexpr size_t kMostStepBytes = 4 << 20;
// A step gets no more fields than usually fit its budget, or a round would do less than its pace.
constexpr uint64_t kUsualBytesPerField = 2 << 10;

// The last step of a round reports for all of it.
void IgnoreResult(const absl::StatusOr<Payload>& /*result*/) {}

}  // namespace

void Expiry::Start() {
  expire_keys_ =
      std::make_unique<Periodic>(parts_.executor, options_.keys_every, [this] { ExpireKeys(); });
  expire_sessions_ = std::make_unique<Periodic>(parts_.executor, options_.sessions_every,
                                                [this] { ExpireSessions(); });
}

void Expiry::StartLeading() {
  MutexLock lock(mu_);
  session_seen_.clear();
}

void Expiry::Stop() {
  expire_keys_.reset();
  expire_sessions_.reset();
  next_step_.Close();
}

uint64_t Expiry::BaseKeys() const {
  const kv::ShardStats stats = parts_.state.stats();
  const int64_t ended_ms =
      std::max(stats.hold.end_ms, stats.hold.changed_ms);  // lapsed or released
  return ExpiryPace::BaseKeys(ended_ms, stats.log_time_ms);
}

void Expiry::ExpireKeys() {
  if (expiring_.load()) return;
  pace_.NoteNoneDue(parts_.state.stats().expiries_set);
  if (!parts_.leads() || !parts_.state.MayHaveExpired(parts_.proposer.NowMs())) return;
  expiring_.store(true);
  LogRound(0, BaseKeys());
}

// Rounds follow one another until all is gone that was due. The last step of each tells.
void Expiry::LogRound(shard::Slot from, uint64_t keys) {
  const uint64_t budget = std::min(parts_.op_memory, kMostStepBytes);
  const uint64_t most = std::max(budget / kUsualBytesPerField, ExpiryPace::kBaseKeys);
  for (uint64_t left = keys; left > 0;) {
    const auto limit = static_cast<uint32_t>(std::min(left, most));
    left -= limit;
    parts_.proposer.Propose(
        kv::EntryKind::kExpireKeys,
        kv::EncodeExpireKeys({.from = from, .limit = limit, .budget_bytes = budget}),
        left == 0 ? AfterRound(keys) : IgnoreResult);
  }
}

raftnode::ProposeDone Expiry::AfterRound(uint64_t keys) {
  return [this, began = parts_.clock.Monotonic(), keys](const absl::StatusOr<Payload>& result) {
    // After an error, as when leadership is lost, whoever leads looks again.
    if (!result.ok() || result->empty()) return expiring_.store(false);
    const shard::Slot next = kv::DecodeExpireKeys(result->view()).value_or(kv::ExpireKeys()).from;
    const Clock::Duration rest =
        std::max(ExpiryPace::RestAfter(keys, parts_.clock.Monotonic() - began, BaseKeys()),
                 parts_.throttle.RestAfterDeleting(BaseKeys()));
    next_step_.PostAfter(rest, [this, next] {
      // The keys that the pace owes wait until the move has caught up.
      if (parts_.throttle.active()) return LogRound(next, BaseKeys());
      LogRound(next, pace_.StartRound(parts_.state.stats().expiries_set, BaseKeys()));
    });
  };
}

void Expiry::ExpireSessions() {
  if (!parts_.leads()) return;
  absl::StatusOr<std::vector<kv::SessionInfo>> open = parts_.state.OpenSessions();
  if (IsShortage(open.status())) return;  // the next tick looks again
  if (!open.ok()) return parts_.on_fatal(open.status());
  std::vector<uint64_t> silent;
  {
    Clock::Duration now = parts_.clock.Monotonic();
    std::map<uint64_t, SessionActivity> seen;
    MutexLock lock(mu_);
    for (const kv::SessionInfo& session : *open) {
      auto it = session_seen_.find(session.session);
      bool same = it != session_seen_.end() && it->second.last == session.last;
      SessionActivity activity{session.last, same ? it->second.since : now};
      if (now - activity.since >= options_.session_silence) silent.push_back(session.session);
      seen[session.session] = activity;
    }
    session_seen_.swap(seen);
  }
  if (silent.empty()) return;
  parts_.logger->info("expiring {} sessions that were idle for {} s", silent.size(),
                      options_.session_silence.count() / 1000);
  parts_.proposer.Propose(kv::EntryKind::kExpireSessions, kv::EncodeSessions(silent),
                          [](absl::StatusOr<Payload>) {});
}

}  // namespace kdb::server
