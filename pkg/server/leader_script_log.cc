#include "pkg/server/leader_script_log.h"

#include <algorithm>
#include <utility>

namespace kdb::server {
namespace {

spdlog::level::level_enum LevelOfScriptLine(int level) {
  constexpr int kNotice = 2;
  if (level < kNotice) return spdlog::level::debug;
  return level == kNotice ? spdlog::level::info : spdlog::level::warn;
}

}  // namespace

LeaderScriptLog::LeaderScriptLog(obs::Logger logger, const Clock& clock, obs::Registry& metrics,
                                 std::function<bool()> leads)
    : logger_(std::move(logger)),
      clock_(clock),
      leads_(std::move(leads)),
      dropped_(metrics.AddCounter("kdb_shard_script_log_dropped_total",
                                  "Lines of redis.log dropped because scripts logged too fast")) {}

bool LeaderScriptLog::Wants(int level) const {
  return logger_->should_log(LevelOfScriptLine(level)) && leads_();
}

uint64_t LeaderScriptLog::CountLines(uint64_t lines) {
  const Clock::Duration now = clock_.Monotonic();
  MutexLock lock(mu_);
  if (now >= period_end_) {
    period_end_ = now + kPeriod;
    lines_ = 0;
  }
  return std::exchange(lines_, lines_ + lines);
}

// The logger escapes control characters, so a script cannot forge a line.
void LeaderScriptLog::Write(const kv::ScriptLines& run) {
  const uint64_t all = run.lines.size() + run.dropped;
  const uint64_t before = CountLines(all);
  const uint64_t room = kLinesPerPeriod - std::min(before, kLinesPerPeriod);
  const uint64_t written = std::min<uint64_t>(run.lines.size(), room);
  for (size_t i = 0; i < written; ++i) {
    logger_->log(LevelOfScriptLine(run.lines[i].level), "redis.log: {}", run.lines[i].text);
  }
  if (written == all) return;
  dropped_.Increment(static_cast<double>(all - written));
  if (before > kLinesPerPeriod) return;
  logger_->warn("dropping lines of redis.log: scripts have logged over {} in {} s", kLinesPerPeriod,
                kPeriod.count());
}

}  // namespace kdb::server
