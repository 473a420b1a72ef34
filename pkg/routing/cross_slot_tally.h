// Counts commands whose keys lie in several slots. A move may put those slots into different
// groups, and then the atomic ones fail. An operator sees these counts before a cluster grows.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace kdb::routing {

// The start of a key, never all of it: keys may hold personal data or secrets. It ends with the
// first separator (one of ":/.-_|") within 24 bytes, or else is half of the key, 4 bytes at most.
std::string_view KeyPrefix(std::string_view key);

// Not thread-safe. It has at most one row for each command of the table.
class CrossSlotTally {
 public:
  static constexpr size_t kMaxExamples = 4;

  struct Row {
    std::string_view command;  // as clients call it
    bool atomic = false;       // it fails across groups; others are cut into parts
    uint64_t count = 0;
    std::vector<std::string> examples = {};  // distinct prefixes of keys

    // Keeps the key's prefix if it is new and there is room.
    void Sample(std::string_view key);
  };

  // `command` is the name of a row of the command table. The result is valid until the next change.
  Row& Count(std::string_view command, bool atomic);
  void Add(const CrossSlotTally& other);
  std::span<const Row> rows() const { return rows_; }

 private:
  Row& RowOf(std::string_view command, bool atomic);

  std::vector<Row> rows_;
};

}  // namespace kdb::routing
