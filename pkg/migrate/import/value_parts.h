// Cuts a collection of any size into payloads for RESTORE. The first part creates the key, and
// RESTORE ... APPEND adds each of the others.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "pkg/rdb/payload.h"

namespace kdb::migrate {

// Each element of a part may change a page or two of a large collection. These limits keep a part
// far below the default op-memory.
struct PartLimits {
  uint64_t elements = 1000;
  size_t bytes = 512 << 10;  // a larger element gets a part of its own
};

struct Part {
  std::string_view payload;
  uint64_t elements = 0;
  bool is_last = false;
};

class ValueParts {
 public:
  using Emit = absl::FunctionRef<absl::Status(const Part&)>;

  // `emit` must outlive this object. Add and Finish return its errors.
  ValueParts(rdb::Kind kind, PartLimits limits, Emit emit)
      : kind_(kind), limits_(limits), emit_(emit), encoder_(kind) {}

  absl::Status Add(const rdb::Element& element);
  // Emits the elements so far, if there are any.
  absl::Status Flush();
  // Emits the last part, unless no element is left for it.
  absl::Status Finish();

 private:
  absl::Status EmitPart(bool is_last);
  void RepeatContextOf(const rdb::Element& element);
  void Remember(const rdb::Element& element);

  const rdb::Kind kind_;
  const PartLimits limits_;
  const Emit emit_;
  std::optional<rdb::PayloadEncoder> encoder_;
  uint64_t elements_ = 0;
  size_t bytes_ = 0;

  // A part of a stream repeats the counters, the group and the consumer that it continues.
  std::optional<rdb::StreamInfo> info_;
  rdb::Group group_;
  std::string group_name_;
  rdb::Consumer consumer_;
  std::string consumer_name_;
};

}  // namespace kdb::migrate
