// Pieces of the sentences that kdbctl prints.
#pragma once

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace kdb::ctl {

// Writes bytes outside printable ASCII as \xHH, so that a key cannot control the terminal.
inline std::string Printable(std::string_view bytes) {
  std::string text;
  for (const char c : bytes) {
    if (c >= ' ' && c <= '~') {
      text += c;
    } else {
      text += fmt::format("\\x{:02x}", static_cast<uint8_t>(c));
    }
  }
  return text;
}

// "1 slot", "2 slots".
inline std::string Counted(uint64_t count, std::string_view noun) {
  return fmt::format("{} {}{}", count, noun, count == 1 ? "" : "s");
}

// "group 1", "groups 1,2".
inline std::string GroupsText(const std::vector<uint64_t>& gids) {
  return fmt::format("group{} {}", gids.size() == 1 ? "" : "s", fmt::join(gids, ","));
}

// "45 s", "3 min 20 s", "2 h 5 min".
inline std::string TimeText(std::chrono::seconds time) {
  const int64_t s = time.count();
  if (s < 60) return fmt::format("{} s", s);
  if (s < 3600) return fmt::format("{} min {} s", s / 60, s % 60);
  return fmt::format("{} h {} min", s / 3600, s % 3600 / 60);
}

}  // namespace kdb::ctl
