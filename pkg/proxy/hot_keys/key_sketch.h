// Finds the keys with the largest sums, in bounded memory.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace kdb::proxy {

struct SampledKey {
  static constexpr size_t kMaxBytes = 128;
  static SampledKey Of(std::string_view key, uint8_t database);

  std::string name;  // its first kMaxBytes
  size_t hash = 0;   // of the whole name
  uint16_t cluster_slot = 0;
  uint8_t database = 0;
  bool cut = false;
};

// Not thread-safe. A key with more than one part in kPlaces of all amounts is always kept.
class KeySketch {
 public:
  static constexpr size_t kPlaces = 256;

  struct Row {
    SampledKey key;
    double count = 0;  // the sum since it last got its place
    double weight = 0;
    uint64_t samples = 0;
  };

  void Add(const SampledKey& key, double amount);
  // The largest count comes first.
  std::vector<Row> Sorted() const;

 private:
  std::vector<Row> rows_;
};

}  // namespace kdb::proxy
