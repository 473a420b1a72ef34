#include "operator/resources/quantity.h"

#include <charconv>
#include <cmath>
#include <map>
#include <string_view>

namespace kdb::resources {

std::optional<uint64_t> ParseQuantity(const std::string& text) {
  static const std::map<std::string_view, double> kUnits{
      {"", 1},     {"m", 1e-3},    {"k", 1e3},     {"M", 1e6},     {"G", 1e9},     {"T", 1e12},
      {"P", 1e15}, {"Ki", 0x1p10}, {"Mi", 0x1p20}, {"Gi", 0x1p30}, {"Ti", 0x1p40}, {"Pi", 0x1p50}};
  double number = 0;
  const char* end = text.data() + text.size();
  const auto [rest, error] = std::from_chars(text.data(), end, number);
  if (error != std::errc()) return std::nullopt;
  const auto unit = kUnits.find(std::string_view(rest, end));
  if (unit == kUnits.end()) return std::nullopt;
  const double bytes = number * unit->second;
  if (!(bytes >= 0 && bytes < 0x1p63)) return std::nullopt;
  // 16.1G must equal 16100M, although its product is a little larger.
  const bool whole = bytes - std::floor(bytes) <= bytes * 0x1p-51;
  return static_cast<uint64_t>(whole ? std::round(bytes) : std::ceil(bytes));
}

std::optional<uint64_t> BytesOf(const kube::Json& quantity) {
  return ParseQuantity(quantity.is_string() ? quantity.get<std::string>() : quantity.dump());
}

}  // namespace kdb::resources
