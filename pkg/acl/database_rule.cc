#include "pkg/acl/database_rule.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "pkg/redis/ascii.h"
#include "pkg/redis/databases.h"

namespace kdb::acl {
namespace {

// FLUSHDB, SCAN and FUNCTION LOAD have no keys, and still count.
bool UsesSelectedDatabase(const redis::Command& command) {
  constexpr uint32_t kData = redis::acl::kKeyspace | redis::acl::kRead | redis::acl::kWrite;
  return (command.categories & kData) != 0 ||
         (command.has_keys() && command.keys[0].flags != redis::kNotKey);
}

// With BCAST, a client gets the names of the keys that change in any database.
bool UsesAllDatabases(const redis::Command& command, std::span<const std::string_view> args) {
  if (command.reach == redis::Reach::kAll) return true;
  return command.is(redis::kTracksKeys) && std::ranges::any_of(args, [](std::string_view arg) {
           return redis::EqualsIgnoreCase(arg, "bcast");
         });
}

}  // namespace

absl::Status DatabaseRule::SetList(std::string_view list) {
  std::vector<int32_t> numbers;
  for (size_t at = 0; at <= list.size();) {
    const std::string_view item = list.substr(at, list.find(',', at) - at);
    int32_t number = 0;
    const auto [end, error] = std::from_chars(item.data(), item.data() + item.size(), number);
    if (error == std::errc::invalid_argument || end != item.data() + item.size()) {
      return absl::InvalidArgumentError("Syntax error");
    }
    if (error != std::errc() || number < 0) {
      return absl::InvalidArgumentError("The provided database ID is out of range");
    }
    numbers.push_back(number);
    at += item.size() + 1;
  }
  std::ranges::sort(numbers);
  numbers.erase(std::unique(numbers.begin(), numbers.end()), numbers.end());
  list_ = std::move(numbers);
  return absl::OkStatus();
}

bool DatabaseRule::Allows(uint8_t database) const {
  return !list_ || std::ranges::binary_search(*list_, int32_t{database});
}

// A command with a bad number fails anyway, and then touches no database.
std::optional<int> DatabaseRule::Check(const redis::Command& command,
                                       std::span<const std::string_view> args,
                                       uint8_t selected) const {
  if (allows_all()) return std::nullopt;
  auto named = [&](int at) -> std::optional<int> {
    const absl::StatusOr<uint8_t> database = redis::ParseDatabase(args[static_cast<size_t>(at)]);
    return database.ok() && !Allows(*database) ? std::optional(at) : std::nullopt;
  };
  if (command.is(redis::kSelects)) return named(1);
  if (command.reach == redis::Reach::kSwap) return named(1) ? named(1) : named(2);
  if (command.reach == redis::Reach::kMove && named(2)) return named(2);
  bool allowed = !UsesSelectedDatabase(command) || Allows(selected);
  if (command.reach == redis::Reach::kCopy) {
    const absl::StatusOr<redis::CopyOptions> copy = redis::ParseCopy(args, selected);
    allowed &= !copy.ok() || Allows(copy->database);
  }
  if (command.is(redis::kReadsClusterSlot)) allowed &= Allows(0);
  if (UsesAllDatabases(command, args)) {
    for (uint8_t i = 0; i < redis::kDatabases; ++i) allowed &= Allows(i);
  }
  return allowed ? std::nullopt : std::optional(0);
}

std::string DatabaseRule::Text() const {
  if (allows_all()) return {};
  return list_->empty() ? "resetdbs" : fmt::format("db={}", fmt::join(*list_, ","));
}

}  // namespace kdb::acl
