#include "pkg/migrate/quote_key.h"

#include <fmt/format.h>

#include <cstdint>

namespace kdb::migrate {

std::string QuoteKey(std::string_view key) {
  constexpr size_t kShownBytes = 60;
  std::string text = "\"";
  for (const char byte : key.substr(0, kShownBytes)) {
    if (byte >= ' ' && byte <= '~' && byte != '"' && byte != '\\') {
      text.push_back(byte);
    } else {
      text += fmt::format("\\x{:02x}", static_cast<uint8_t>(byte));
    }
  }
  return text + (key.size() > kShownBytes ? "\"..." : "\"");
}

}  // namespace kdb::migrate
