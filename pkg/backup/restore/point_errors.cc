#include "pkg/backup/restore/point_errors.h"

#include <fmt/format.h>

#include <string>

#include "absl/strings/cord.h"
#include "pkg/backup/time_text.h"

namespace kdb::backup {
namespace {

constexpr char kCausePayload[] = "kdb.backup/cause";

}  // namespace

absl::Status NameTimes(const absl::Status& error, std::optional<int64_t> earlier,
                       std::optional<int64_t> later) {
  if (!earlier && !later) return error;
  const std::string times =
      earlier && later
          ? fmt::format("times that can be restored are {} and {}", FormatTime(*earlier),
                        FormatTime(*later))
          : "time that can be restored is " + FormatTime(earlier ? *earlier : later.value_or(0));
  const std::string cause = MessageWithoutTimes(error);
  absl::Status named(error.code(), fmt::format("{}. The nearest {}", cause, times));
  named.SetPayload(kCausePayload, absl::Cord(cause));
  return named;
}

std::string MessageWithoutTimes(const absl::Status& error) {
  const auto cause = error.GetPayload(kCausePayload);
  return cause ? std::string(*cause) : std::string(error.message());
}

absl::Status NotRestorable(int64_t time_ms, std::string_view why) {
  return absl::NotFoundError(fmt::format("{} cannot be restored: {}", FormatTime(time_ms), why));
}

}  // namespace kdb::backup
