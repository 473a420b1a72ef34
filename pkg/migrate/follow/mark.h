// The keys in the target that say how far it has come. README.md has their format.
#pragma once

#include <bitset>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/redis/databases.h"

namespace kdb::migrate::follow {

// A lane is a fixed range of slots with one mark. Most lanes lie within one shard group.
inline constexpr size_t kLanes = 16;
using Lanes = std::bitset<kLanes>;

size_t LaneOf(std::string_view key, uint8_t database);
// In database 0, the key is in that lane.
const std::string& MarkKey(size_t lane);
// Returns the keys of all lanes, in order.
const std::vector<std::string>& MarkKeys();

// A place between two commands of a source's replication stream.
struct Position {
  std::string history = "-";  // the replication id
  int64_t offset = 0;
  int64_t database = 0;  // selected at that offset

  friend bool operator==(const Position&, const Position&) = default;
};

struct Mark {
  uint64_t owner = 0;               // the only run that may write
  uint32_t layout = 0;              // a checksum of the sources' slots
  std::vector<Position> positions;  // by source; the lane has exactly the writes up to there
  std::string obstacle;             // if set, it says why no other run can resume
  // Those that the lane's writes have used. A mark of release 0.8.0 has all.
  redis::DatabaseSet databases = {};

  friend bool operator==(const Mark&, const Mark&) = default;
};

redis::DatabaseSet DatabasesOf(const std::vector<Mark>& marks);

std::string EncodeMark(const Mark& mark);
absl::StatusOr<Mark> DecodeMark(const std::string& text);

}  // namespace kdb::migrate::follow
