#include "pkg/base/size_text.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <optional>

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "pkg/base/text.h"

namespace kdb {
namespace {

constexpr std::string_view kSizePrefixes = "KMGTP";
constexpr double kLargestSize = 0x1p60;

std::optional<double> BytesOfUnit(std::string_view unit) {
  if (unit.empty() || unit == "B" || unit == "BYTE" || unit == "BYTES") return 1;
  const size_t power = kSizePrefixes.find(unit.front());
  const std::string_view rest = unit.substr(1);
  if (power == unit.npos || !(rest.empty() || rest == "B" || rest == "I" || rest == "IB")) {
    return std::nullopt;
  }
  double bytes = 1;
  for (size_t i = 0; i <= power; ++i) bytes *= rest.empty() ? 1000 : 1024;
  return bytes;
}

}  // namespace

absl::StatusOr<uint64_t> ParseSize(std::string_view text) {
  const std::string upper =
      absl::AsciiStrToUpper(absl::StrReplaceAll(std::string(text), {{"\u00a0", " "}}));
  const std::string_view size = Trim(upper);
  const size_t digits = std::min(size.find_first_not_of("0123456789."), size.size());
  const std::optional<double> unit = BytesOfUnit(Trim(size.substr(digits)));
  double number = 0;
  const auto [end, error] = std::from_chars(size.data(), size.data() + digits, number);
  if (!unit || error != std::errc() || end != size.data() + digits) {
    return absl::InvalidArgumentError("a size is a number with a unit, such as 500MiB or 1.5GiB");
  }
  const double bytes = number * *unit;
  if (bytes >= kLargestSize) return absl::InvalidArgumentError("a size must be below 1024 PiB");
  // Zero often means "no limit", so no other size may become it.
  return static_cast<uint64_t>(bytes > 0 ? std::max(std::round(bytes), 1.0) : 0);
}

std::string SizeText(uint64_t bytes) {
  if (bytes < 1024) return fmt::format("{} B", bytes);
  size_t power = 0;
  for (; bytes >= 1 << 20 && power + 1 < kSizePrefixes.size(); ++power) bytes >>= 10;
  const uint64_t hundredths = (bytes * 100 + 512) >> 10;
  std::string number = fmt::format("{}.{:02}", hundredths / 100, hundredths % 100);
  while (number.back() == '0') number.pop_back();
  if (number.back() == '.') number.pop_back();
  return fmt::format("{} {}iB", number, kSizePrefixes[power]);
}

}  // namespace kdb
