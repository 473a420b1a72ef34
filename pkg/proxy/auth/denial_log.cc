#include "pkg/proxy/auth/denial_log.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace kdb::proxy {
namespace {

constexpr std::string_view kDenialReasons[] = {"auth", "command", "key", "channel", "database"};
// As in Redis, an event joins one of the ten newest entries.
constexpr size_t kJoinableEntries = 10;
constexpr int64_t kJoinWithinMs = 60'000;

bool IsSameDenial(const DenialLog::Event& a, const DenialLog::Event& b) {
  return a.reason == b.reason && a.context == b.context && a.object == b.object && a.user == b.user;
}

// The name in a failed login may be a mistyped password, and a key may be private.
std::string DenialLine(const DenialLog::Event& event) {
  if (event.reason == DenialLog::Reason::kAuth) return "refused a login; ACL LOG has the details";
  return fmt::format("denied a {} to user {}; ACL LOG has the details",
                     DenialLog::NameOf(event.reason), event.user);
}

}  // namespace

DenialLog::DenialLog(const Clock& clock, obs::Registry& metrics, obs::Logger logger)
    : clock_(clock), log_(std::move(logger)) {
  for (size_t i = 0; i < counters_.size(); ++i) {
    counters_[i] = &metrics.AddCounter("kdb_proxy_acl_denials_total",
                                       "Logins and commands that were denied to users, by reason",
                                       {{"reason", std::string(kDenialReasons[i])}});
  }
}

std::string_view DenialLog::NameOf(Reason reason) {
  return kDenialReasons[static_cast<size_t>(reason)];
}

DenialLog::Reason DenialLog::ReasonOf(acl::Denial::Reason reason) {
  if (reason == acl::Denial::kCommand) return Reason::kCommand;
  if (reason == acl::Denial::kDatabase) return Reason::kDatabase;
  return reason == acl::Denial::kKey ? Reason::kKey : Reason::kChannel;
}

DenialLog::Event DenialLog::EventOf(acl::Denial denial, const redis::Command& command,
                                    acl::Args args, std::string_view context) {
  if (denial.reason == acl::Denial::kCommand) {
    return {Reason::kCommand, context, std::string(command.name), {}, {}};
  }
  const std::string_view object = args[static_cast<size_t>(denial.at)];
  return {ReasonOf(denial.reason), context, std::string(object.substr(0, kMaxTextBytes)), {}, {}};
}

void DenialLog::Add(Event event) {
  event.object = event.object.substr(0, kMaxTextBytes);
  event.user = event.user.substr(0, kMaxTextBytes);
  counters_[static_cast<size_t>(event.reason)]->Increment();
  log_.Warn(DenialLine(event), obs::LimitedLog::Time(clock_.Monotonic()));
  const int64_t now = clock_.WallMillis();
  Entry entry{.event = std::move(event), .count = 1, .created_ms = now, .updated_ms = now};
  MutexLock lock(mu_);
  const auto end = entries_.begin() + std::min<ptrdiff_t>(std::ssize(entries_), kJoinableEntries);
  const auto same = std::find_if(entries_.begin(), end, [&](const Entry& other) {
    return now - other.updated_ms <= kJoinWithinMs && IsSameDenial(other.event, entry.event);
  });
  if (same == end) {
    entry.id = next_id_++;
  } else {
    entry.id = same->id;
    entry.count += same->count;
    entry.created_ms = same->created_ms;
    entries_.erase(same);
  }
  entries_.push_front(std::move(entry));
  if (entries_.size() > kMaxEntries) entries_.pop_back();
}

std::vector<DenialLog::Entry> DenialLog::Newest(size_t count) const {
  MutexLock lock(mu_);
  const auto shown = static_cast<ptrdiff_t>(std::min(count, entries_.size()));
  return {entries_.begin(), entries_.begin() + shown};
}

void DenialLog::Reset() {
  MutexLock lock(mu_);
  entries_.clear();
}

}  // namespace kdb::proxy
