#include "pkg/migrate/follow/hold.h"

#include <optional>

#include "pkg/base/status.h"
#include "pkg/migrate/import/target.h"
#include "pkg/resp/integer.h"

namespace kdb::migrate::follow {
namespace {

constexpr int64_t kHoldSeconds = kLiveImportHoldSeconds;
constexpr int64_t kRenewAfterSeconds = 600;
constexpr Millis kHoldCheckInterval(2000);

}  // namespace

absl::Status Hold::Set(int64_t seconds) {
  return Retry(runtime_, [&] {
    return target_.Call({"CONFIG", "SET", "expiry-hold", std::to_string(seconds)}).status();
  });
}

absl::Status Hold::Begin() {
  KDB_RETURN_IF_ERROR(Release());  // an earlier hold may have had a gap
  return Set(kHoldSeconds);
}

std::unique_ptr<Worker> Hold::KeepRenewing() {
  return runtime_.Start([this]() -> absl::StatusOr<Millis> {
    KDB_RETURN_IF_ERROR(Renew());
    return kHoldCheckInterval;
  });
}

absl::StatusOr<int64_t> Hold::AskSecondsLeft() {
  KDB_ASSIGN_OR_RETURN(const Answer answer, target_.Call({"CONFIG", "GET", "expiry-hold"}));
  const std::optional<int64_t> left = resp::ParseInteger(answer[1].text);
  if (!left) return absl::UnavailableError("the target does not report its expiry-hold");
  return *left;
}

absl::StatusOr<bool> Hold::ReleaseLeftover() {
  KDB_ASSIGN_OR_RETURN(const int64_t left, RetryFor(runtime_, [this] { return AskSecondsLeft(); }));
  if (left == 0 || left > kHoldSeconds) return false;
  KDB_RETURN_IF_ERROR(Release());
  return true;
}

absl::Status Hold::Renew() {
  return Retry(runtime_, [&]() -> absl::Status {
    KDB_ASSIGN_OR_RETURN(const int64_t left, AskSecondsLeft());
    if (left == 0) {
      return absl::DataLossError(
          "the target's expiry pause has ended, so the target may have deleted keys that the "
          "source has renewed; leave expiry-hold to the import");
    }
    if (left > kHoldSeconds - kRenewAfterSeconds) return absl::OkStatus();
    return target_.Call({"CONFIG", "SET", "expiry-hold", std::to_string(kHoldSeconds)}).status();
  });
}

}  // namespace kdb::migrate::follow
