#include "pkg/migrate/follow/verifier.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

#include "pkg/base/status.h"
#include "pkg/migrate/quote_key.h"

namespace kdb::migrate::follow {
namespace {

constexpr uint64_t kSampledKeys = 500;  // of each database and server
constexpr Millis kSettleTime(700);      // three more looks
constexpr int64_t kMaxSampledKeyBytes = 16 << 10;
constexpr size_t kMaxOpenBytes = 8 << 20;
constexpr size_t kBytesPerOpenKey = 80;
constexpr size_t kMaxShownFindings = 20;

}  // namespace

absl::StatusOr<compare::Summary> Verifier::Run(compare::Options comparison) {
  comparison.target = options_.target;
  comparison.source_access = options_.source_access;
  comparison.target_access = options_.target_access;
  comparison.offset_keys = MarkKeys();
  comparison.progress = [this](uint64_t done, uint64_t total) { meter_.Advance(done, total); };
  comparison.interruption = [this] { return runtime_.Sleep(Millis(0)); };
  comparison.report = [this](const std::string& subject, const compare::Finding& finding) {
    if (findings_.size() == kMaxShownFindings) return;
    findings_.insert(fmt::format("{}: {}: {}", NameOf(finding.kind), subject, finding.detail));
  };
  return RetryFor(runtime_, [&] {
    findings_.clear();
    comparison.sources = {links_.front().address()};
    return compare::Compare(comparison, runtime_.clock());
  });
}

absl::Status Verifier::Fail() {
  found_differences_ = true;
  for (const std::string& line : findings_) runtime_.Say(line);
  // In this order, a key's finding comes after those about counts.
  return absl::FailedPreconditionError(
      fmt::format("the target differs from the source, or could not be compared ({})",
                  findings_.empty() ? "in a key that has changed since" : *findings_.rbegin()));
}

absl::Status Verifier::CompareRunning(absl::FunctionRef<absl::Status()> catch_up,
                                      bool saw_all_replies) {
  runtime_.Say("comparing all keys while the writers go on");
  found_differences_ = false;
  open_.clear();
  busy_.clear();
  size_t open_bytes = 0, open_keys = 0;
  compare::Options comparison;
  comparison.wait = kSettleTime;
  Clock::Duration waited{};
  comparison.sleep = [&](Millis time) {
    waited += time;
    absl::Status status = runtime_.Sleep(time);
    if (status.ok()) status = catch_up();
    if (!status.ok()) runtime_.Stop(status);
  };
  comparison.defer = [&](size_t database, const std::string& key, compare::Kind kind) {
    compare::KeysByDatabase& keys =
        saw_all_replies && kind == compare::Kind::kChanging ? busy_ : open_;
    if (open_bytes > kMaxOpenBytes) {
      runtime_.Stop(absl::AbortedError(
          fmt::format("over {} keys keep changing or differ, such as {} in database {}, which is "
                      "too many to compare in a pause; make the cutover at a time with fewer "
                      "writes, or pass --restart if kdb-backup compare finds differences",
                      open_keys, QuoteKey(key), database)));
    } else if (keys[database].insert(key).second) {
      open_bytes += key.size() + kBytesPerOpenKey;
      ++open_keys;
    }
    return true;
  };
  const SteadyTime start = runtime_.clock().Now();
  KDB_ASSIGN_OR_RETURN(const compare::Summary summary, Run(std::move(comparison)));
  KDB_RETURN_IF_ERROR(runtime_.Sleep(Millis(0)));
  const uint64_t keys = summary.keys + 1;
  const uint64_t again = open_keys + kSampledKeys * summary.databases.size() * links_.size();
  estimate_ = (runtime_.clock().Now() - start - waited) / keys * std::min(again, keys);
  // The libraries are compared again in any case.
  const bool is_final = summary.findings.contains(compare::Kind::kUnchecked) ||
                        summary.findings.contains(compare::Kind::kExtra);
  if (is_final && !findings_.empty()) return Fail();
  runtime_.Say(
      fmt::format("compared {} keys; {} of them need another look once the writes have stopped",
                  summary.keys, open_keys));
  return absl::OkStatus();
}

// A key that expires while it is read can look like a difference.
absl::StatusOr<compare::Summary> Verifier::RunWithSecondLook(compare::Options comparison) {
  compare::Options again;
  comparison.wait = again.wait = Millis(0);
  size_t bytes = 0;
  bool differs = false;
  comparison.defer = [&](size_t database, const std::string& key, compare::Kind) {
    bytes += key.size() + kBytesPerOpenKey;
    differs = bytes > kMaxOpenBytes;
    if (!differs) again.also[database].insert(key);
    return !differs;
  };
  KDB_ASSIGN_OR_RETURN(compare::Summary summary, Run(std::move(comparison)));
  if (differs) return Fail();
  if (again.also.empty()) return summary;
  again.sample = 1;
  again.max_scanned_bytes = kMaxSampledKeyBytes;
  again.defer = [&](size_t, const std::string&, compare::Kind) {
    differs = true;
    return false;
  };
  std::set<std::string> others = std::exchange(findings_, {});
  KDB_RETURN_IF_ERROR(Run(std::move(again)).status());
  if (differs) return Fail();
  findings_ = std::move(others);
  return summary;
}

absl::Status Verifier::CompareStopped(const InexactKeys& inexact) {
  std::optional<compare::KeysByDatabase> tracked = inexact.Get();
  if (!tracked) return CompareAllAgain("many writes may have had another result at the target");
  for (auto& [database, keys] : *tracked) open_[database].merge(keys);
  compare::Options sampled;
  sampled.sample = kSampledKeys;
  sampled.max_scanned_bytes = kMaxSampledKeyBytes;
  sampled.also = std::move(open_);
  sampled.outlined = std::move(busy_);
  KDB_ASSIGN_OR_RETURN(const compare::Summary summary, RunWithSecondLook(std::move(sampled)));
  if (const auto note = summary.notes.find(compare::notes::kOutlined);
      note != summary.notes.end()) {
    runtime_.Say(fmt::format("note: {} keys {}", note->second, note->first));
  }
  if (findings_.empty()) return absl::OkStatus();
  if (summary.findings.contains(compare::Kind::kFunction)) return Fail();
  return CompareAllAgain("the counts of keys differ, which expiry can cause");
}

absl::Status Verifier::CompareAllAgain(const std::string& reason) {
  runtime_.Say(reason + "; comparing all keys again");
  KDB_RETURN_IF_ERROR(RunWithSecondLook({}).status());
  return findings_.empty() ? absl::OkStatus() : Fail();
}

}  // namespace kdb::migrate::follow
