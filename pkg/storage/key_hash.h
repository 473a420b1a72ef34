// The hash of keys in tables in memory. It differs from process to process.
#pragma once

#include <cstddef>
#include <string_view>

#include "absl/hash/hash.h"
#include "absl/strings/string_view.h"

namespace kdb::storage {

struct KeyHash {
  // Debian's Abseil has a string_view of its own, and gives the standard one to the slower
  // std::hash.
  size_t operator()(std::string_view key) const {
    return absl::HashOf(absl::string_view(key.data(), key.size()));
  }
};

}  // namespace kdb::storage
