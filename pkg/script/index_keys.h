// For encoders, which must decide whether a table is an array.
#pragma once

#include <algorithm>
#include <cmath>
#include <optional>

#include "pkg/script/table.h"

namespace kdb::script {

struct IndexKeys {
  double count = 0;
  double largest = 0;
};

// Returns nothing if any key is not a whole number from 1 on. It charges for each key.
inline std::optional<IndexKeys> CountIndexKeys(Heap& heap, const Table& table) {
  IndexKeys keys;
  for (Value key, value; table.Next(heap, &key, &value) && !key.is_nil();) {
    heap.meter().Pay(Cost::kElements, 1);
    if (!key.is_number() || key.number < 1 || std::floor(key.number) != key.number) {
      return std::nullopt;
    }
    keys = {.count = keys.count + 1, .largest = std::max(keys.largest, key.number)};
  }
  return keys;
}

}  // namespace kdb::script
