// CRC-64 with Jones's polynomial, which Redis's files and DUMP have.
#pragma once

#include <cstdint>
#include <string_view>

namespace kdb {

// `crc` is the checksum of the bytes before `data`.
uint64_t Crc64(std::string_view data, uint64_t crc = 0);

}  // namespace kdb
