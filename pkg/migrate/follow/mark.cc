#include "pkg/migrate/follow/mark.h"

#include <fmt/format.h>

#include <sstream>

#include "pkg/migrate/compare/compare.h"
#include "pkg/shard/database.h"

namespace kdb::migrate::follow {
namespace {

constexpr int kMarkVersion = 1;

}  // namespace

size_t LaneOf(std::string_view key, uint8_t database) {
  return shard::SlotOf(key, database) / (shard::kSlots / kLanes);
}

const std::string& MarkKey(size_t lane) { return MarkKeys()[lane]; }

const std::vector<std::string>& MarkKeys() {
  static const auto kKeys = [] {
    std::vector<std::string> keys(kLanes);
    for (size_t each = 0; each < kLanes; ++each) {
      int number = 0;
      do {
        keys[each] = fmt::format("{}{}", compare::kOffsetKeyPrefix, number++);
      } while (LaneOf(keys[each], 0) != each);
    }
    return keys;
  }();
  return kKeys;
}

redis::DatabaseSet DatabasesOf(const std::vector<Mark>& marks) {
  redis::DatabaseSet databases;
  for (const Mark& mark : marks) databases |= mark.databases;
  return databases;
}

std::string EncodeMark(const Mark& mark) {
  std::string text =
      fmt::format("{} {} {} {}", kMarkVersion, mark.owner, mark.layout, mark.positions.size());
  for (const Position& position : mark.positions) {
    text += fmt::format(" {} {} {}", position.history, position.offset, position.database);
  }
  return fmt::format("{} {};{}", text, mark.databases.to_ulong(), mark.obstacle);
}

absl::StatusOr<Mark> DecodeMark(const std::string& text) {
  std::istringstream in(text);
  Mark mark;
  int version = 0;
  size_t sources = 0;
  in >> version >> mark.owner >> mark.layout >> sources;
  while (in && mark.positions.size() < sources) {
    Position& position = mark.positions.emplace_back();
    in >> position.history >> position.offset >> position.database;
  }
  uint64_t databases = UINT64_MAX;
  if (in.peek() == ' ') in >> databases;
  mark.databases = databases;
  if (version != kMarkVersion || in.get() != ';') {
    return absl::FailedPreconditionError(fmt::format(
        "the target's keys {}* are damaged, or from another release; empty their database",
        compare::kOffsetKeyPrefix));
  }
  std::getline(in, mark.obstacle);
  return mark;
}

}  // namespace kdb::migrate::follow
