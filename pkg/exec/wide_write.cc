#include "pkg/exec/wide_write.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "pkg/base/apply_levels.h"
#include "pkg/exec/keyspace/encoding.h"
#include "pkg/exec/work.h"

namespace kdb::exec {
namespace {

// These belong to the apply level.
constexpr size_t kMostNarrowArguments = 256;
constexpr size_t kMostNarrowBytes = 64 << 10;
// All bytes are in memory three times on their way into RocksDB. These two are a third of the
// bookkeeping, so the count is a third of the real memory for short and for long keys.
constexpr size_t kBytesPerWideRecord = 80;
constexpr size_t kBytesPerWideEvent = 48;
constexpr size_t kLeastWideBytes = 1 << 20;  // the steps of a split MSET fit into any op-memory

size_t WideBytes(const Environment& env) {
  const storage::Overlay::Meter& meter = env.writer->meter();
  const size_t records =
      meter.memory() - meter.records() * (storage::Overlay::kRecordBytes - kBytesPerWideRecord);
  return records + env.events.bytes() + env.events.size() * kBytesPerWideEvent;
}

size_t BytesOfArguments(std::span<const std::string_view> args) {
  size_t bytes = 0;
  for (const std::string_view argument : args) bytes += argument.size();
  return bytes;
}

// An MSET of one key is never wide, just as a SET is not.
bool AreWide(std::span<const std::string_view> args) {
  return args.size() > kMostNarrowArguments ||
         (args.size() > 3 && BytesOfArguments(args) > kMostNarrowBytes);
}

bool IsTooWide(size_t bytes, size_t max_op_bytes) {
  return bytes > kLeastWideBytes && bytes / 3 > max_op_bytes / 2;
}

}  // namespace

bool MayBeWideWrite(const redis::Command& command) {
  return (command.flags & redis::kWrite) != 0 &&
         (command.last_key < 0 || command.key_count_at != 0 || command.find_keys != nullptr);
}

bool IsWideWrite(const Environment& env, const redis::Command& command,
                 std::span<const std::string_view> args) {
  return MayBeWideWrite(command) && env.level >= kWideWriteLevel && env.writer != nullptr &&
         AreWide(args);
}

// A key has a head, a scan record and perhaps an expiry record. A new one has an event for each.
bool LooksTooWide(const redis::Command& command, std::span<const std::string_view> args,
                  bool streamed, size_t max_op_bytes) {
  if (!MayBeWideWrite(command) || !AreWide(args)) return false;
  const bool deletes = command.is(redis::kDeletes);
  const size_t records = deletes || command.is(redis::kNotifiesExpiry) ? 3 : 2;
  const size_t events = deletes ? 1 : records;
  size_t bytes = BytesOfArguments(args);
  std::vector<int> positions;
  redis::KeyPositions(command, args, &positions);
  for (const int at : positions) {
    const size_t key = args[at].size();
    bytes += records * (kScanPrefixBytes + key + kBytesPerWideRecord) - key;
    if (streamed) bytes += events * (key + kBytesPerWideEvent);
  }
  return IsTooWide(bytes, max_op_bytes);
}

std::string WideWriteError(const redis::Command& command, size_t max_op_bytes) {
  return fmt::format(
      "ERR nothing was written: '{}' needs more than {} MiB (op-memory) for its keys, values and "
      "events; name fewer keys at once, or raise op-memory",
      command.name, max_op_bytes >> 20);
}

WideWrite::WideWrite(const Environment& env) : env_(env), bytes_before_(WideBytes(env)) {}

// The count falls if the command deletes values that its entry has written.
void WideWrite::Check() const {
  const size_t bytes = std::max(WideBytes(env_), bytes_before_) - bytes_before_;
  if (IsTooWide(bytes, env_.max_op_bytes)) throw Interruption{Interruption::Cause::kWideWrite};
}

}  // namespace kdb::exec
