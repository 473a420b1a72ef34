#include "pkg/migrate/follow/pause.h"

#include <fmt/format.h>

#include <string>

#include "pkg/base/status.h"

namespace kdb::migrate::follow {
namespace {

constexpr Millis kPauseTime(30'000);
constexpr Millis kPauseRenewal(1000);

}  // namespace

Pause::Pause(Runtime& runtime, const Links& links) : runtime_(runtime), links_(links) {
  for (const Link& link : links) sources_.push_back(link.NewPeer());
}

absl::Status Pause::Extend(size_t source) {
  return Retry(runtime_, [&] {
    sources_[source].MoveTo(links_[source].address());
    return sources_[source]
        .Call({"CLIENT", "PAUSE", std::to_string(kPauseTime.count()), "WRITE"})
        .status();
  });
}

absl::StatusOr<bool> Pause::Begin() {
  for (size_t source = 0; source < sources_.size(); ++source) {
    const absl::Status status = Extend(source);
    if (absl::IsFailedPrecondition(status)) {
      KDB_RETURN_IF_ERROR(End());
      runtime_.Say(
          fmt::format("warning: cannot pause {}; stop the writers now", MessageOf(status)));
      return false;
    }
    KDB_RETURN_IF_ERROR(status);
    renewals_.push_back(runtime_.Start([this, source]() -> absl::StatusOr<Millis> {
      KDB_RETURN_IF_ERROR(Extend(source));
      return kPauseRenewal;
    }));
  }
  runtime_.Say("paused the source's writes");
  return true;
}

absl::Status Pause::End() {
  const size_t paused = renewals_.size();
  renewals_.clear();
  absl::Status status;
  for (size_t source = 0; source < paused; ++source) {
    sources_[source].Close();  // a stopped import gets only one try
    status.Update(Retry(runtime_, [&] {
      return sources_[source].Call({"CLIENT", "UNPAUSE"}).status();
    }));
  }
  if (!absl::IsFailedPrecondition(status)) return status;
  runtime_.Say(fmt::format("warning: {}; the pause ends by itself in {:.0f} s", MessageOf(status),
                           Seconds(kPauseTime)));
  return runtime_.Sleep(kPauseTime);
}

}  // namespace kdb::migrate::follow
