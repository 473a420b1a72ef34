// Valkey's rules about databases: alldbs, resetdbs and db=0,1.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "pkg/redis/command.h"

namespace kdb::acl {

// A value. It allows all databases at first.
class DatabaseRule {
 public:
  // Takes the text after "db=", and allows only those. Numbers above 15 are kept, and do nothing.
  absl::Status SetList(std::string_view list);
  void SetNone() { list_.emplace(); }

  bool allows_all() const { return !list_.has_value(); }
  bool Allows(uint8_t database) const;
  // Returns nothing if the command uses only allowed databases. Otherwise it returns the position
  // of the argument that names another one, or 0.
  std::optional<int> Check(const redis::Command& command, std::span<const std::string_view> args,
                           uint8_t selected) const;
  // Empty if it allows all.
  std::string Text() const;

 private:
  std::optional<std::vector<int32_t>> list_;  // ascending
};

}  // namespace kdb::acl
