#include "pkg/proxy/hot_keys/key_sketch.h"

#include <algorithm>
#include <functional>

#include "pkg/base/space_saving.h"
#include "pkg/shard/slot.h"

namespace kdb::proxy {

SampledKey SampledKey::Of(std::string_view key, uint8_t database) {
  return {.name = std::string(key.substr(0, kMaxBytes)),
          .hash = std::hash<std::string_view>()(key),
          .cluster_slot = shard::ClusterSlot(key),
          .database = database,
          .cut = key.size() > kMaxBytes};
}

void KeySketch::Add(const SampledKey& key, double amount) {
  const auto same = [](const Row& a, const Row& b) {
    return a.key.hash == b.key.hash && a.key.database == b.key.database && a.key.name == b.key.name;
  };
  ++AddToSketch(rows_, kPlaces, Row{key, amount, amount}, same).samples;
}

std::vector<KeySketch::Row> KeySketch::Sorted() const {
  std::vector<Row> rows = rows_;
  std::ranges::sort(rows, std::greater<>(), &Row::count);
  return rows;
}

}  // namespace kdb::proxy
