// An element that no payload of RESTORE can hold goes in a command of its type, such as RPUSH.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "pkg/migrate/import/command_sink.h"
#include "pkg/migrate/import/survey.h"
#include "pkg/rdb/element.h"

namespace kdb::migrate {

// Returns the size that a proxy compares with its max-request.
size_t RequestBytes(std::span<const std::string_view> args);

// Chooses the way for each element of one value. Not thread-safe.
class LargeElements {
 public:
  // `key` outlives this object.
  LargeElements(std::string_view key, rdb::Kind kind, const TargetLimits& limits)
      : key_(key), kind_(kind), payload_bytes_(limits.payload_bytes()) {}

  // Call it for each element in order. Returns whether the element needs a command of its own.
  bool Take(const rdb::Element& element);

  // From the next Take on, commands write to `key`, which outlives this object.
  void WriteTo(std::string_view key) { key_ = key; }

  // These describe the last element's command, or the RESTORE that has only that element.
  size_t argument_bytes() const;
  size_t request_bytes() const;

  // Sends the last element's own command, which creates the collection if needed. The element must
  // still be valid.
  absl::Status Post(const rdb::Element& element, CommandSink& target);

 private:
  void BuildCommand(const rdb::Element& element);

  std::string_view key_;
  const rdb::Kind kind_;
  const size_t payload_bytes_;
  // A stream's part repeats the group and the consumer that it continues.
  std::string group_;
  std::string consumer_;
  size_t part_bytes_ = 0;
  std::vector<std::string_view> args_;  // empty if a payload holds the element
  std::vector<std::string> numbers_;    // args_ points into them
};

}  // namespace kdb::migrate
