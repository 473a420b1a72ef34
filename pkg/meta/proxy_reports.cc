#include "pkg/meta/proxy_reports.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/base/status.h"

namespace kdb::meta {
namespace {

absl::Status CheckName(const char* what, const std::string& name) {
  if (!name.empty() && name.size() <= ProxyReports::kMaxText) return absl::OkStatus();
  return absl::InvalidArgumentError(fmt::format("the name of a {} has 1 to {} bytes, not {}", what,
                                                ProxyReports::kMaxText, name.size()));
}

// The sum saturates, and keeps a bounded number of short, distinct examples.
void AddCount(const metapb::CrossSlotCount& count, metapb::CrossSlotCount* sum) {
  sum->set_command(count.command());
  sum->set_atomic(count.atomic());
  sum->set_count(sum->count() + std::min(count.count(), UINT64_MAX - sum->count()));
  for (const std::string& example : count.examples()) {
    if (sum->examples_size() == ProxyReports::kMaxExamples) break;
    const std::string cut = example.substr(0, ProxyReports::kMaxText);
    const auto& known = sum->examples();
    if (std::find(known.begin(), known.end(), cut) == known.end()) sum->add_examples(cut);
  }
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

void ProxyReports::ForgetSilentLocked() {
  const SteadyTime now = clock_.Now();
  std::erase_if(reports_, [now](const auto& kept) { return now - kept.second.at > kForgetAfter; });
}

metapb::ListCrossSlotReply ProxyReports::List(uint64_t term, uint64_t undeclared_scripts) {
  std::map<std::pair<std::string, bool>, metapb::CrossSlotCount> sums;
  if (undeclared_scripts > 0) {
    metapb::CrossSlotCount& scripts = sums[{kUndeclared, true}];
    scripts.set_command(kUndeclared);
    scripts.set_atomic(true);
    scripts.set_count(undeclared_scripts);
  }
  metapb::ListCrossSlotReply reply;
  MutexLock lock(mu_);
  ForgetSilentLocked();
  for (const auto& [_, report] : reports_) {
    reply.set_period_ms(std::max(reply.period_ms(), report.counted.period_ms()));
    for (const metapb::CrossSlotCount& count : report.counted.counts()) {
      AddCount(count, &sums[{count.command(), count.atomic()}]);
    }
  }
  for (auto& [_, sum] : sums) *reply.add_counts() = std::move(sum);
  reply.set_proxies(static_cast<uint32_t>(reports_.size()));
  reply.set_complete(term == term_ && clock_.Now() - hears_all_since_ >= kHearAllWithin);
  return reply;
}

}  // namespace kdb::meta
