#include "pkg/meta/role/role_reports.h"

#include <string>

namespace kdb::meta {
namespace {

// Never cuts inside a character: protobuf refuses a string that is not UTF-8.
std::string CutReportText(const std::string& text) {
  if (text.size() <= RoleReports::kMaxText) return text;
  size_t size = RoleReports::kMaxText;
  while (size > 0 && (static_cast<unsigned char>(text[size]) & 0xc0) == 0x80) --size;
  return text.substr(0, size);
}

}  // namespace

void RoleReports::StartLeading(uint64_t term) {
  MutexLock lock(mu_);
  term_ = term;
  leads_since_ = clock_.Now();
}

void RoleReports::RecordArchive() {
  MutexLock lock(mu_);
  archived_at_ = clock_.Now();
}

absl::Status RoleReports::CheckArchiver(uint64_t term) {
  MutexLock lock(mu_);
  const SteadyTime now = clock_.Now();
  if (archived_at_ && now - *archived_at_ <= kArchiverSilence) return absl::OkStatus();
  if (term != term_ || now - leads_since_ < kHearArchiverWithin) {
    return absl::UnavailableError(
        "a demotion needs a running archiver with a full backup, and none has reported to meta's "
        "new leader yet: check that kdb-backup archive runs, and retry; nothing was changed");
  }
  return absl::FailedPreconditionError(
      "a demotion needs a running archiver with a full backup, and none has reported in the last "
      "minute: start kdb-backup archive, wait for its backup, or read its log; nothing was "
      "changed");
}

void RoleReports::RecordStandby(uint64_t term, const metapb::StandbyProgress& progress) {
  MutexLock lock(mu_);
  standby_term_ = term;
  standby_at_ = clock_.Now();
  standby_.set_time_ms(progress.time_ms());
  standby_.set_activity(CutReportText(progress.activity()));
  standby_.set_problem(CutReportText(progress.problem()));
}

std::optional<metapb::StandbyProgress> RoleReports::Standby(uint64_t term) {
  MutexLock lock(mu_);
  if (standby_term_ == 0 || standby_term_ != term) return std::nullopt;
  metapb::StandbyProgress progress = standby_;
  progress.set_age_ms(
      static_cast<uint64_t>((clock_.Now() - standby_at_) / std::chrono::milliseconds(1)));
  return progress;
}

}  // namespace kdb::meta
