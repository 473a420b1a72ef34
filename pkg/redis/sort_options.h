// The arguments of SORT and SORT_RO. Errors have the text of Redis's reply.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/redis/parse.h"

namespace kdb::redis {

// The operand of BY or GET: "#", "before*after" or "before*after->field".
struct SortPattern {
  enum class Kind : uint8_t { kNothing, kElement, kKey };

  Kind kind = Kind::kNothing;
  std::string_view before = {};
  std::string_view after = {};
  std::string_view field = {};  // empty: the key is a string

  std::string KeyFor(std::string_view element) const {
    return std::string(before).append(element).append(after);
  }
};

struct SortOptions {
  bool sorts = true;  // false after a BY without a star
  bool alpha = false;
  bool descending = false;
  int64_t offset = 0;
  int64_t count = -1;  // negative: all
  SortPattern by = {SortPattern::Kind::kElement};
  std::vector<SortPattern> gets;
  size_t store_at = 0;  // the position of the destination in the arguments; 0: there is none
};

// `args` is the whole command.
absl::StatusOr<SortOptions> ParseSort(ArgSpan args, bool may_store);

}  // namespace kdb::redis
