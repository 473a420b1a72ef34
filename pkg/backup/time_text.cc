#include "pkg/backup/time_text.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/time/time.h"
#include "pkg/base/text.h"

namespace kdb::backup {

std::string FormatTime(int64_t ms) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", absl::FromUnixMillis(ms), absl::UTCTimeZone());
}

absl::StatusOr<int64_t> ParseTime(std::string_view text) {
  constexpr size_t kDateBytes = 10;
  std::string rfc(Trim(text));
  absl::AsciiStrToUpper(&rfc);
  if (rfc.size() > kDateBytes && rfc[kDateBytes] == ' ') rfc[kDateBytes] = 'T';
  std::erase(rfc, ' ');
  std::ranges::replace(rfc, ',', '.');
  if (rfc.ends_with("+0000UTC")) rfc.resize(rfc.size() - 3);  // as Go prints it
  if (rfc.ends_with("UTC")) rfc.replace(rfc.size() - 3, 3, "Z");
  for (const char* format : {"%Y-%m-%d%ET%H:%M:%E*S%Ez", "%Y-%m-%d%ET%H:%M%Ez"}) {
    absl::Time time;
    if (absl::ParseTime(format, rfc, &time, nullptr)) return absl::ToUnixMillis(time);
  }
  return absl::InvalidArgumentError(fmt::format(
      "\"{}\" is not a time with a zone, such as 2026-12-27T14:05:00Z or 2026-12-27T15:05:00+01:00",
      absl::CHexEscape(std::string(text))));
}

absl::StatusOr<std::chrono::seconds> ParseDuration(std::string_view text) {
  text = Trim(text);
  uint32_t count = 0;
  const auto [rest, error] = std::from_chars(text.begin(), text.end(), count);
  if (error == std::errc()) {
    const std::string_view unit(rest, text.end());
    const int64_t seconds = unit == "d" ? 86'400 : unit == "h" ? 3600 : unit == "m" ? 60 : 1;
    if (seconds > 1 || unit == "s") return std::chrono::seconds(count * seconds);
  }
  return absl::InvalidArgumentError(
      fmt::format("\"{}\" is not a duration such as 14d, 36h, 90m or 30s",
                  absl::CHexEscape(std::string(text))));
}

}  // namespace kdb::backup
