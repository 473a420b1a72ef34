// SHA-1 (FIPS 180-4), by which Redis names scripts.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

namespace kdb {

std::array<uint8_t, 20> Sha1(std::string_view text);
// 40 digits, in lower case.
std::string Sha1Hex(std::string_view text);

}  // namespace kdb
