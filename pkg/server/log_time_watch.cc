#include "pkg/server/log_time_watch.h"

#include <fmt/format.h>

#include <utility>

namespace kdb::server {
namespace {

constexpr char kLogTimeInDoubt[] =
    "the shard's replicated clock may be behind, because the clocks of the reachable members "
    "disagree and no member knows how long the shard had no leader. Keys that get a TTL now may "
    "expire early: start the missing members, and check the time synchronization";

std::string Describe(int64_t ahead_ms) {
  // It comes back by 1 per mille.
  const double days = static_cast<double>(ahead_ms) / 86'400;
  return fmt::format(
      "the shard's replicated clock is {} s ahead of the members' clocks, because most members' "
      "clocks were ahead or have been set back: check their time synchronization. Expiry times are "
      "converted until the replicated clock is correct again, in {:.1f} days",
      ahead_ms / 1000, days);
}

}  // namespace

LogTimeWatch::LogTimeWatch(Proposer& proposer, obs::Logger logger, obs::Registry& metrics)
    : proposer_(proposer),
      logger_(std::move(logger)),
      clock_skew_(metrics.AddGauge(
          "kdb_clock_skew_seconds",
          "On the leader: largest difference between a member's wall clock and the median")),
      ahead_(metrics.AddGauge(
          "kdb_log_time_ahead_seconds",
          "On the leader: how far the shard's replicated clock is ahead of the members' clocks")) {}

void LogTimeWatch::Look() {
  LookAtDoubt();
  clock_skew_.Set(static_cast<double>(proposer_.SkewMs()) / 1000);
  const int64_t ahead_ms = proposer_.AheadMs();
  ahead_.Set(static_cast<double>(ahead_ms) / 1000);
  const std::optional<exec::LogCalendar> calendar = proposer_.Calendar();
  if (!calendar) return;
  const bool right = calendar->right();
  const std::string trouble = right ? "" : Describe(ahead_ms);
  const bool was_right = SetTrouble(trouble).empty();
  if (right && was_right) return;
  if (right)
    logger_->info("the shard's replicated clock is correct again, or another member leads");
  if (was_right) logger_->warn("{}", trouble);
  // No credit passes the clocks, so the next leader goes on from the last entry. Keys then expire
  // later by the time that is lost. A rescue finds the calendar in the tick, even if no client
  // writes. The last tick says that the calendar has ended.
  const std::string stamp = kv::EncodeBatchStamp({.right_from_ms = calendar->right_from_ms()});
  proposer_.Propose(kv::EntryKind::kTick, stamp, [](const absl::StatusOr<Payload>&) {});
}

void LogTimeWatch::LookAtDoubt() {
  const bool in_doubt = proposer_.InDoubt();
  if (in_doubt_.exchange(in_doubt) == in_doubt) return;
  if (in_doubt) return logger_->warn("{}", kLogTimeInDoubt);
  logger_->info("the shard's replicated clock is no longer in doubt, or another member leads");
}

std::string LogTimeWatch::SetTrouble(std::string trouble) {
  MutexLock lock(mu_);
  return std::exchange(trouble_, std::move(trouble));
}

std::string LogTimeWatch::Trouble() const {
  if (in_doubt_) return kLogTimeInDoubt;
  MutexLock lock(mu_);
  return trouble_;
}

}  // namespace kdb::server
