#include "pkg/base/crc64.h"

#include <array>

#include "pkg/base/coding.h"

namespace kdb {
namespace {

constexpr uint64_t kPolynomial = 0x95ac9329ac4bc9b5;  // its bits reversed, as those of the data

// kTables[n][b] is the checksum of the byte b with n zero bytes behind it: eight bytes take eight
// independent steps.
using Tables = std::array<std::array<uint64_t, 256>, 8>;

constexpr Tables MakeTables() {
  Tables tables{};
  for (uint64_t b = 0; b < 256; ++b) {
    uint64_t crc = b;
    for (int bit = 0; bit < 8; ++bit) crc = crc >> 1 ^ ((crc & 1) != 0 ? kPolynomial : 0);
    tables[0][b] = crc;
  }
  for (size_t n = 1; n < tables.size(); ++n) {
    for (size_t b = 0; b < 256; ++b) {
      const uint64_t before = tables[n - 1][b];
      tables[n][b] = before >> 8 ^ tables[0][before & 0xFF];
    }
  }
  return tables;
}
constexpr Tables kTables = MakeTables();

uint64_t AddWord(uint64_t crc, uint64_t word) {
  crc ^= word;
  uint64_t sum = 0;
  for (size_t n = 0; n < 8; ++n) sum ^= kTables[7 - n][crc >> (8 * n) & 0xFF];
  return sum;
}

}  // namespace

uint64_t Crc64(std::string_view data, uint64_t crc) {
  for (; data.size() >= 8; data.remove_prefix(8)) {
    crc = AddWord(crc, LoadLittle<uint64_t>(data.data()));
  }
  for (const char byte : data)
    crc = crc >> 8 ^ kTables[0][(crc ^ static_cast<uint8_t>(byte)) & 0xFF];
  return crc;
}

}  // namespace kdb
