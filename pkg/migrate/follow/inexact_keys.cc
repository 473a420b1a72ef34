#include "pkg/migrate/follow/inexact_keys.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "pkg/migrate/follow/write.h"
#include "pkg/redis/command.h"
#include "pkg/redis/databases.h"

namespace kdb::migrate::follow {
namespace {

constexpr size_t kMaxInexactBytes = 4 << 20;
constexpr size_t kBytesPerInexactKey = 80;

// Reads the options of XADD or XTRIM, but not the entry.
bool TrimsByReferences(Args args) {
  for (size_t i = 2; i < args.size(); ++i) {
    if (IsAnyOf(args[i], {"acked", "delref"})) return true;
    if (i + 1 < args.size() && IsAnyOf(args[i], {"maxlen", "minid", "limit", "idmp", "idmpauto"})) {
      i += IsAnyOf(args[i], {"idmp"}) || IsAnyOf(args[i + 1], {"=", "~"}) ? 2 : 1;
    } else if (!IsAnyOf(args[i], {"nomkstream", "keepref"})) {
      break;
    }
  }
  return false;
}

bool MayDiffer(Args args) {
  const auto has = [&](Words options) {
    return std::ranges::any_of(args, [&](std::string_view word) { return IsAnyOf(word, options); });
  };
  if (IsAnyOf(args[0], {"sort"})) return has({"alpha", "by"});
  if (IsAnyOf(args[0], {"geosearchstore", "georadius", "georadiusbymember"}))
    return has({"any", "storedist"});
  return IsAnyOf(args[0], {"xadd", "xtrim"}) && TrimsByReferences(args);
}

}  // namespace

void InexactKeys::Note(Args args, uint8_t database) {
  const bool may_differ = MayDiffer(args);
  MutexLock lock(mutex_);
  if ((!may_differ && bytes_ == 0) || bytes_ > kMaxInexactBytes) return;
  const redis::Command* row = nullptr;
  if (!redis::Resolve(args, &row).ok()) return;  // WriteOf refuses it
  std::vector<int> positions;
  redis::KeyPositions(*row, args, &positions);
  if (positions.empty()) return;

  if (may_differ) {
    // Only the destination can differ, and the other key may be large.
    AddLocked(args[IsAnyOf(args[0], {"geosearchstore"}) ? 1 : positions.back()], database);
    return;
  }
  std::vector<std::pair<std::string_view, uint8_t>> used;
  redis::ForEachKey(*row, args, positions, database,
                    [&](std::string_view key, uint8_t in) { used.emplace_back(key, in); });
  bool uses_tracked_key = false;
  for (const auto& [key, in] : used) {
    uses_tracked_key |= keys_.contains(in) && keys_[in].contains(std::string(key));
  }
  if (!uses_tracked_key) return;
  for (const auto& [key, in] : used) AddLocked(key, in);
}

void InexactKeys::AddLocked(std::string_view key, uint8_t database) {
  if (bytes_ > kMaxInexactBytes) return;
  if (keys_[database].emplace(key).second) bytes_ += key.size() + kBytesPerInexactKey;
}

void InexactKeys::Clear() {
  MutexLock lock(mutex_);
  keys_.clear();
  bytes_ = 0;
}

std::optional<compare::KeysByDatabase> InexactKeys::Get() const {
  MutexLock lock(mutex_);
  if (bytes_ > kMaxInexactBytes) return std::nullopt;
  return keys_;
}

}  // namespace kdb::migrate::follow
