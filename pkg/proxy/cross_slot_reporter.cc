#include "pkg/proxy/cross_slot_reporter.h"

#include <algorithm>
#include <optional>

#include "pkg/shard/feature_versions.h"

namespace kdb::proxy {
namespace {

// A proxy that asks its groups every second counts as reaching them within this silence.
constexpr std::chrono::seconds kReachedWithin{3};

void ReportRow(const routing::CrossSlotTally::Row& row, metapb::CrossSlotCount& count) {
  count.set_command(row.command);
  count.set_needs_one_group(row.needs_one_group);
  count.set_atomic(row.atomic);
  count.set_count(row.count);
  for (const std::string& example : row.examples) count.add_examples(example);
}

}  // namespace

void CrossSlotTotals::Add(const routing::CrossSlotTally& more) {
  MutexLock lock(mu_);
  tally_.Add(more);
  recent_[period_ % kPeriods].Add(more);
}

routing::CrossSlotTally CrossSlotTotals::Get() const {
  MutexLock lock(mu_);
  return tally_;
}

routing::CrossSlotTally CrossSlotTotals::Recent(Clock::Duration uptime) {
  MutexLock lock(mu_);
  while (period_ < static_cast<size_t>(uptime / kPeriod)) recent_[++period_ % kPeriods] = {};
  routing::CrossSlotTally sum;
  for (const routing::CrossSlotTally& tally : recent_) sum.Add(tally);
  return sum;
}

void CrossSlotReporter::Turn(Clock::Duration now, const CatalogsInForce& catalogs) {
  key_rates_.sampler().Relax();
  const bool awaited =
      reported_version_ < catalogs.abandoned_at && catalogs.abandoned_at <= catalogs.version;
  const routing::CrossSlotTally tally = totals_.Get();
  const std::ptrdiff_t one_group_rows =
      std::ranges::count(tally.rows(), true, &routing::CrossSlotTally::Row::needs_one_group);
  const Clock::Duration silence = shards_.Silence(now);
  if (silence >= ShardWatch::kPatience && !failing_) turns_to_wait_ = std::min(turns_to_wait_, 1);
  if (turns_to_wait_-- > 0 && !awaited && one_group_rows == reported_one_group_rows_) return;
  reported_one_group_rows_ = one_group_rows;
  reported_version_ = catalogs.version;
  turns_to_wait_ = kTurnsPerReport - 1;
  const Clock::Duration uptime = now - started_;
  metapb::ReportProxyRequest request;
  if (silence < kReachedWithin && shards_.HasHeardAll()) {
    request.set_reached_all_ms(static_cast<uint64_t>(silence / std::chrono::milliseconds(1)));
  }
  request.set_proxy(proxy_);
  request.set_host(host_);
  request.set_catalog_version(catalogs.version);
  request.set_period_ms(
      static_cast<uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(uptime).count()));
  for (const auto& row : tally.rows()) ReportRow(row, *request.add_counts());
  for (const auto& row : tally.PipelineRows()) ReportRow(row, *request.add_counts());
  request.set_runs_rounds(true);
  request.set_known_apply_level(shard::kFinalized.groups);
  request.set_commands(tally.commands());
  request.set_round_commands(tally.round_commands());
  const routing::CrossSlotTally recent = totals_.Recent(uptime);
  for (const routing::CrossSlotTally::Pattern& pattern : recent.patterns()) {
    metapb::RoundPattern& reported = *request.add_patterns();
    reported.set_command(std::string(pattern.command));
    reported.mutable_prefixes()->Add(pattern.prefixes.begin(), pattern.prefixes.end());
    reported.set_count(pattern.count);
  }
  key_rates_.FillReport(uptime, request);
  meta_.ReportProxy(std::move(request), [this, now](const auto& reply) { OnAnswer(now, reply); });
}

// Each report has all counts, so a lost one needs no retry.
void CrossSlotReporter::OnAnswer(Clock::Duration sent_at,
                                 const absl::StatusOr<metapb::ReportProxyReply>& reply) {
  if (reply.ok()) {
    const std::chrono::milliseconds age(
        std::min<uint64_t>(reply->other_reached_all_ms(), UINT32_MAX));
    shards_.NoteOtherReachedAll(reply->has_other_reached_all_ms() ? std::optional(sent_at - age)
                                                                  : std::nullopt);
  }
  const absl::Status& status = reply.status();
  const bool failed = !status.ok();
  if (failing_.exchange(failed) || !failed) return;
  logger_->info("cannot report commands with keys in several slots to meta: {}",
                std::string(status.message()));
}

}  // namespace kdb::proxy
