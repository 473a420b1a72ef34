#include "pkg/config/values.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>
#include <optional>

#include "pkg/base/text.h"

namespace kdb::config {
namespace {

struct Unit {
  std::string_view name;
  uint64_t factor;
};

constexpr uint64_t kSecond = 1000, kMinute = 60 * kSecond, kHour = 60 * kMinute;
constexpr Unit kTimes[] = {{"ms", 1},           {"msec", 1},          {"millisecond", 1},
                           {"milliseconds", 1}, {"s", kSecond},       {"sec", kSecond},
                           {"secs", kSecond},   {"second", kSecond},  {"seconds", kSecond},
                           {"m", kMinute},      {"min", kMinute},     {"mins", kMinute},
                           {"minute", kMinute}, {"minutes", kMinute}, {"h", kHour},
                           {"hour", kHour},     {"hours", kHour},     {"d", 24 * kHour},
                           {"day", 24 * kHour}, {"days", 24 * kHour}};

// Longer ones overflow in sums with a clock.
constexpr uint64_t kMaxMillis = 1000 * 365 * 24 * kHour;

std::string Lower(std::string_view text) {
  std::string lower(text);
  for (char& c : lower) {
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  }
  return lower;
}

std::optional<uint64_t> Digits(std::string_view text) {
  uint64_t value = 0;
  auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return value;
}

// A number at the front of a text, and the word behind it.
struct Quantity {
  std::string_view number;
  std::string_view unit;
};

Quantity TakeQuantity(std::string_view* text) {
  auto take = [text](size_t end) {
    std::string_view taken = text->substr(0, end);
    text->remove_prefix(taken.size());
    return taken;
  };
  Quantity quantity;
  quantity.number = take(text->find_first_not_of("0123456789."));
  *text = Trim(*text);
  quantity.unit = take(text->find_first_of("0123456789. \t"));
  *text = Trim(*text);
  return quantity;
}

// number * factor, rounded down. The number may have three decimals, so that nothing becomes 0.
std::optional<uint64_t> Multiply(std::string_view number, uint64_t factor) {
  const size_t point = std::min(number.find('.'), number.size());
  const std::optional<uint64_t> whole = Digits(number.substr(0, point));
  uint64_t value = 0;
  if (!whole.has_value() || __builtin_mul_overflow(*whole, factor, &value)) return std::nullopt;
  if (point == number.size()) return value;
  std::string decimals(number.substr(point + 1));
  if (decimals.empty() || decimals.size() > 3 || factor == 1) return std::nullopt;
  decimals.resize(3, '0');
  const std::optional<uint64_t> thousandths = Digits(decimals);
  if (!thousandths.has_value()) return std::nullopt;
  if (__builtin_add_overflow(value, *thousandths * factor / 1000, &value)) return std::nullopt;
  return value;
}

std::optional<uint64_t> Convert(const Quantity& quantity) {
  for (const Unit& unit : kTimes) {
    if (unit.name == Lower(quantity.unit)) return Multiply(quantity.number, unit.factor);
  }
  return std::nullopt;
}

}  // namespace

std::string Clean(std::string_view text) {
  constexpr std::string_view kNoBreakSpace = "\u00a0";
  std::string clean;
  while (!text.empty()) {
    const bool blank = text.starts_with(kNoBreakSpace);
    clean += blank ? ' ' : text.front();
    text.remove_prefix(blank ? kNoBreakSpace.size() : 1);
  }
  return std::string(Trim(clean));
}

absl::StatusOr<bool> ParseBool(std::string_view text) {
  const std::string word = Lower(Clean(text));
  for (std::string_view yes : {"true", "yes", "on", "1"}) {
    if (word == yes) return true;
  }
  for (std::string_view no : {"false", "no", "off", "0"}) {
    if (word == no) return false;
  }
  return absl::InvalidArgumentError(fmt::format("'{}' is neither true nor false", text));
}

absl::StatusOr<uint64_t> ParseNumber(std::string_view text) {
  if (std::optional<uint64_t> number = Digits(Clean(text))) return *number;
  return absl::InvalidArgumentError(
      fmt::format("'{}' is not a whole number: write digits only, as in 10000", text));
}

absl::StatusOr<uint64_t> ParsePercent(std::string_view text) {
  const std::string clean = Clean(text);
  std::string_view number = clean;
  if (number.ends_with('%')) number = TrimEnd(number.substr(0, number.size() - 1));
  if (std::optional<uint64_t> percent = Digits(number)) return *percent;
  return absl::InvalidArgumentError(
      fmt::format("'{}' is not a percentage: write 85 for 85%", text));
}

absl::StatusOr<std::chrono::milliseconds> ParseDuration(std::string_view text) {
  const std::string clean = Clean(text);
  std::string_view rest = clean;
  if (rest == "0") return std::chrono::milliseconds(0);
  uint64_t total = 0;
  do {
    const Quantity quantity = TakeQuantity(&rest);
    if (quantity.number == clean && Digits(quantity.number)) {
      return absl::InvalidArgumentError(
          fmt::format("'{0}' has no unit: write {0}s for seconds, or ms, m, h", quantity.number));
    }
    // In systemd's files "M" is a month.
    std::optional<uint64_t> part = Convert(quantity);
    if (!part || quantity.unit == "M" || __builtin_add_overflow(total, *part, &total) ||
        total > kMaxMillis) {
      return absl::InvalidArgumentError(
          fmt::format("'{}' is not a duration: write a number with ms, s, m, h or d", text));
    }
  } while (!rest.empty());
  return std::chrono::milliseconds(total);
}

absl::StatusOr<std::optional<std::chrono::milliseconds>> ParseDelay(std::string_view text) {
  if (Lower(Clean(text)) == "never") return std::nullopt;
  const absl::StatusOr<std::chrono::milliseconds> delay = ParseDuration(text);
  if (delay.ok() && *delay <= std::chrono::days(365)) return std::optional(*delay);
  return absl::InvalidArgumentError(fmt::format(
      "'{}' is not a delay: write never, or a duration from 0s to 365d, as in 30m or 24h", text));
}

absl::StatusOr<std::string> ParseChoice(std::string_view text,
                                        const std::vector<std::string>& choices) {
  const std::string word = Lower(Clean(text));
  if (std::find(choices.begin(), choices.end(), word) != choices.end()) return word;
  return absl::InvalidArgumentError(
      fmt::format("'{}' is not one of {}", text, fmt::join(choices, ", ")));
}

std::vector<std::string> SplitList(std::string_view text) {
  std::vector<std::string> items;
  const std::string clean = Clean(text);
  for (std::string_view rest = clean; !rest.empty();) {
    const size_t end = std::min(rest.find_first_of(", \t\r\n"), rest.size());
    if (end > 0) items.emplace_back(rest.substr(0, end));
    rest.remove_prefix(std::min(end + 1, rest.size()));
  }
  return items;
}

}  // namespace kdb::config
