// The items of an RDB file that are not keys.
#pragma once

#include <cstdint>

namespace kdb::rdb {

enum class Opcode : uint8_t {
  kHashTemplate = 242,
  kKeyMetadata = 243,  // in Valkey: a slot that is being imported
  kSlotSizes = 244,
  kLibrary = 245,
  kModuleData = 247,
  kIdleTime = 248,
  kFrequency = 249,
  kProperty = 250,
  kDatabaseSizes = 251,
  kExpiryMillis = 252,
  kExpirySeconds = 253,
  kDatabase = 254,
  kEnd = 255,
};

}  // namespace kdb::rdb
