#include "pkg/meta/proxy_reports.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <tuple>
#include <utility>
#include <vector>

#include "pkg/base/status.h"
#include "pkg/shard/pipeline_rows.h"
#include "pkg/shard/slot.h"

namespace kdb::meta {
namespace {

constexpr uint64_t kFirstAnswersWithinMs = 5000;

absl::Status CheckName(const char* what, const std::string& name) {
  if (!name.empty() && name.size() <= ProxyReports::kMaxText) return absl::OkStatus();
  return absl::InvalidArgumentError(fmt::format("the name of a {} has 1 to {} bytes, not {}", what,
                                                ProxyReports::kMaxText, name.size()));
}

uint64_t SaturatedSum(uint64_t a, uint64_t b) { return a + std::min(b, UINT64_MAX - a); }

// The sum saturates, and keeps a bounded number of short, distinct examples.
void AddCount(const metapb::CrossSlotCount& count, metapb::CrossSlotCount* sum) {
  sum->set_command(count.command());
  sum->set_atomic(count.atomic());
  sum->set_needs_one_group(sum->needs_one_group() || count.needs_one_group());
  sum->set_count(SaturatedSum(sum->count(), count.count()));
  for (const std::string& example : count.examples()) {
    if (sum->examples_size() == ProxyReports::kMaxExamples) break;
    const std::string cut = example.substr(0, ProxyReports::kMaxText);
    const auto& known = sum->examples();
    if (std::find(known.begin(), known.end(), cut) == known.end()) sum->add_examples(cut);
  }
}

using CountSums = std::map<std::pair<std::string, bool>, metapb::CrossSlotCount>;
// By command and prefixes.
using PatternSums = std::map<std::pair<std::string, std::vector<std::string>>, uint64_t>;

void AddScripts(const char* name, uint64_t count, bool needs_one_group, CountSums& sums) {
  if (count == 0) return;
  metapb::CrossSlotCount& scripts = sums[{name, true}];
  scripts.set_command(name);
  scripts.set_atomic(true);
  scripts.set_needs_one_group(needs_one_group);
  scripts.set_count(count);
}

void CopyBounded(const metapb::RoundPattern& pattern, metapb::RoundPattern* copy) {
  copy->set_command(pattern.command());
  copy->set_count(pattern.count());
  for (const std::string& prefix : pattern.prefixes()) {
    if (copy->prefixes_size() == ProxyReports::kMaxExamples) break;
    copy->add_prefixes(prefix.substr(0, ProxyReports::kMaxText));
  }
}

void AddPatterns(const metapb::ReportProxyRequest& report, PatternSums& sums) {
  for (const metapb::RoundPattern& pattern : report.patterns()) {
    const std::vector<std::string> prefixes(pattern.prefixes().begin(), pattern.prefixes().end());
    uint64_t& sum = sums[{pattern.command(), prefixes}];
    sum = SaturatedSum(sum, pattern.count());
  }
}

void ListMostFrequent(const PatternSums& sums, metapb::ListCrossSlotReply& reply) {
  std::multimap<uint64_t, const PatternSums::key_type*, std::greater<>> by_count;
  for (const auto& [key, count] : sums) by_count.emplace(count, &key);
  for (const auto& [count, key] : by_count) {
    if (reply.patterns_size() == ProxyReports::kMaxPatterns) break;
    metapb::RoundPattern& pattern = *reply.add_patterns();
    pattern.set_command(key->first);
    pattern.mutable_prefixes()->Add(key->second.begin(), key->second.end());
    pattern.set_count(count);
  }
}

void CopyHotKeys(const metapb::ReportProxyRequest& report, metapb::ReportProxyRequest& copy) {
  for (const metapb::HotKey& hot : report.hot_keys()) {
    if (copy.hot_keys_size() == ProxyReports::kMaxHotKeys) break;
    if (hot.key().size() > ProxyReports::kMaxText || hot.slot() >= shard::kSlots) continue;
    (*copy.add_hot_keys() = hot).DiscardUnknownFields();
  }
}

// The share counts commands with keys in several slots, which need not be in several groups.
void JudgeShare(metapb::ListCrossSlotReply& reply) {
  if (reply.commands() == 0) return;
  double atomic = 0;
  for (const metapb::CrossSlotCount& count : reply.counts()) {
    // The groups count undeclared keys since their own start, not since that of the proxies.
    if (count.command() == ProxyReports::kUndeclared) continue;
    if (shard::IsPipelineRow(count.command())) continue;  // they get no slower
    if (!count.needs_one_group()) atomic += static_cast<double>(count.count());
  }
  const double percent = 100 * atomic / static_cast<double>(reply.commands());
  reply.set_atomic_percent(static_cast<uint32_t>(std::min(percent, 100.0)));
  reply.set_many_atomic(reply.commands() >= ProxyReports::kFewestCommandsToJudge &&
                        reply.atomic_percent() >= ProxyReports::kManyAtomicPercent);
}

}  // namespace

void ProxyReports::StartLeading(uint64_t term) {
  MutexLock lock(mu_);
  term_ = term;
  hears_all_since_ = clock_.Now();
}

absl::Status ProxyReports::Record(const metapb::ReportProxyRequest& report) {
  KDB_RETURN_IF_ERROR(CheckName("proxy", report.proxy()));
  if (report.counts_size() > kMaxCounts) {
    return absl::InvalidArgumentError(
        fmt::format("a report has at most {} counts, not {}", kMaxCounts, report.counts_size()));
  }
  Report kept{.at = clock_.Now(), .counted = {}};
  kept.counted.set_period_ms(report.period_ms());
  for (const metapb::CrossSlotCount& count : report.counts()) {
    KDB_RETURN_IF_ERROR(CheckName("command", count.command()));
    AddCount(count, kept.counted.add_counts());
  }
  if (report.has_catalog_version()) kept.counted.set_catalog_version(report.catalog_version());
  if (report.has_reached_all_ms()) kept.counted.set_reached_all_ms(report.reached_all_ms());
  if (report.host().size() <= kMaxText) kept.counted.set_host(report.host());
  kept.counted.set_known_apply_level(report.known_apply_level());
  kept.counted.set_commands(report.commands());
  kept.counted.set_round_commands(report.round_commands());
  for (const metapb::RoundPattern& pattern : report.patterns()) {
    if (kept.counted.patterns_size() == kMaxPatterns) break;
    KDB_RETURN_IF_ERROR(CheckName("command", pattern.command()));
    CopyBounded(pattern, kept.counted.add_patterns());
  }
  CopyHotKeys(report, kept.counted);
  MutexLock lock(mu_);
  if (!reports_.contains(report.proxy())) {
    ForgetSilentLocked();
    if (reports_.size() == kMaxProxies) {
      hears_all_since_ = clock_.Now();
      return absl::ResourceExhaustedError(
          fmt::format("meta keeps the reports of at most {} proxies", kMaxProxies));
    }
  }
  Report& last = reports_[report.proxy()];
  // A late report must not undo a newer one.
  if (report.period_ms() >= last.counted.period_ms()) last = std::move(kept);
  return absl::OkStatus();
}

metapb::ReportProxyReply ProxyReports::ReplyTo(const std::string& proxy) {
  metapb::ReportProxyReply reply;
  MutexLock lock(mu_);
  const SteadyTime now = clock_.Now();
  for (const auto& [name, report] : reports_) {
    if (name == proxy || !report.counted.has_reached_all_ms()) continue;
    const auto since_report =
        static_cast<uint64_t>((now - report.at) / std::chrono::milliseconds(1));
    const uint64_t age = SaturatedSum(report.counted.reached_all_ms(), since_report);
    if (!reply.has_other_reached_all_ms() || age < reply.other_reached_all_ms()) {
      reply.set_other_reached_all_ms(age);
    }
  }
  return reply;
}

void ProxyReports::ForgetSilentLocked() {
  const SteadyTime now = clock_.Now();
  std::erase_if(reports_, [now](const auto& kept) { return now - kept.second.at > kForgetAfter; });
}

bool ProxyReports::HasHeardAllLocked(uint64_t term) const {
  return term == term_ && clock_.Now() - hears_all_since_ >= kHearAllWithin;
}

bool ProxyReports::HasHeardAll(uint64_t term) {
  MutexLock lock(mu_);
  return HasHeardAllLocked(term);
}

SteadyTime ProxyReports::HearsSince(uint64_t term) {
  MutexLock lock(mu_);
  return term == term_ ? hears_all_since_ : clock_.Now();
}

std::optional<std::string> ProxyReports::HostBelow(uint32_t apply_level) {
  MutexLock lock(mu_);
  for (const auto& [_, report] : reports_) {
    if (clock_.Now() - report.at > kHearAllWithin) continue;
    if (report.counted.known_apply_level() < apply_level) return report.counted.host();
  }
  return std::nullopt;
}

void ProxyReports::FillHotKeys(metapb::ListWeightsReply& reply) {
  std::map<std::tuple<uint32_t, std::string, uint32_t>, metapb::HotKey> sums;
  MutexLock lock(mu_);
  for (const auto& [_, report] : reports_) {
    if (clock_.Now() - report.at > kHearAllWithin) continue;
    for (const metapb::HotKey& hot : report.counted.hot_keys()) {
      metapb::HotKey& sum = sums[{hot.database(), hot.key(), hot.slot()}];
      const uint64_t rate = SaturatedSum(sum.commands_per_second(), hot.commands_per_second());
      (sum = hot).set_commands_per_second(rate);
    }
  }
  std::multimap<uint64_t, const metapb::HotKey*, std::greater<>> by_rate;
  for (const auto& [_, sum] : sums) by_rate.emplace(sum.commands_per_second(), &sum);
  for (const auto& [_, sum] : by_rate) {
    if (reply.hot_keys_size() == kMaxHotKeys) break;
    *reply.add_hot_keys() = *sum;
  }
}

void ProxyReports::FillSurvey(uint64_t term, rescuepb::SurveyReply& reply) {
  MutexLock lock(mu_);
  ForgetSilentLocked();
  for (const auto& [name, report] : reports_) {
    rescuepb::ProxyState& proxy = *reply.add_proxies();
    proxy.set_proxy(name);
    proxy.set_host(report.counted.host());
    if (report.counted.has_catalog_version()) {
      proxy.set_catalog_version(report.counted.catalog_version());
    }
  }
  reply.set_heard_all_proxies(HasHeardAllLocked(term));
}

metapb::RunningProxies ProxyReports::Running(uint64_t term) {
  metapb::RunningProxies running;
  MutexLock lock(mu_);
  for (const auto& [_, report] : reports_) {
    if (clock_.Now() - report.at > kHearAllWithin) continue;
    const metapb::ReportProxyRequest& said = report.counted;
    // A proxy's first report precedes its first question.
    const bool can_tell = said.period_ms() >= kFirstAnswersWithinMs;
    metapb::RunningProxy& proxy = *running.add_all();
    proxy.set_host(said.host());
    proxy.set_misses_group(can_tell && !said.has_reached_all_ms());
  }
  running.set_complete(HasHeardAllLocked(term));
  return running;
}

std::set<std::string> ProxyReports::OneGroupCommands(const GroupCounts& groups) {
  std::set<std::string> names;
  if (groups.whole_database_calls > 0) names.insert(kWholeDatabase);
  MutexLock lock(mu_);
  ForgetSilentLocked();
  for (const auto& [_, report] : reports_) {
    for (const metapb::CrossSlotCount& count : report.counted.counts()) {
      if (count.needs_one_group() && count.count() > 0) names.insert(count.command());
    }
  }
  return names;
}

metapb::ListCrossSlotReply ProxyReports::List(uint64_t term, const GroupCounts& groups) {
  CountSums sums;
  AddScripts(kUndeclared, groups.undeclared_scripts, /*needs_one_group=*/false, sums);
  AddScripts(kWholeDatabase, groups.whole_database_calls, /*needs_one_group=*/true, sums);
  PatternSums patterns;
  metapb::ListCrossSlotReply reply;
  MutexLock lock(mu_);
  ForgetSilentLocked();
  for (const auto& [_, report] : reports_) {
    const metapb::ReportProxyRequest& counted = report.counted;
    reply.set_period_ms(std::max(reply.period_ms(), counted.period_ms()));
    reply.set_commands(SaturatedSum(reply.commands(), counted.commands()));
    reply.set_round_commands(SaturatedSum(reply.round_commands(), counted.round_commands()));
    for (const metapb::CrossSlotCount& count : counted.counts()) {
      AddCount(count, &sums[{count.command(), count.atomic()}]);
    }
    AddPatterns(counted, patterns);
  }
  for (auto& [_, sum] : sums) *reply.add_counts() = std::move(sum);
  ListMostFrequent(patterns, reply);
  JudgeShare(reply);
  reply.set_proxies(static_cast<uint32_t>(reports_.size()));
  reply.set_complete(HasHeardAllLocked(term));
  reply.set_runs_rounds(true);
  return reply;
}

}  // namespace kdb::meta
