#include "pkg/blocking/expiring_pops.h"

#include <algorithm>
#include <iterator>

#include "pkg/shard/database.h"

namespace kdb::blocking {
namespace {

// A longer time to live would overflow the clock.
constexpr std::chrono::milliseconds kLongestExpiry = std::chrono::years(100);

// It must be one step. Otherwise another client's write in between would get the time to live.
constexpr char kUndoScript[] =
    "local creates = redis.call('exists', KEYS[1]) == 0 "
    "redis.call(ARGV[2], KEYS[1], unpack(ARGV, 3)) "
    "if creates then redis.call('pexpire', KEYS[1], ARGV[1]) end";
// Lua's unpack fails at about 8,000 values.
constexpr size_t kMostUnpacked = 4000;

routing::QueuedCommand QueuedFor(const Request& request, const std::vector<std::string>& args) {
  routing::QueuedCommand queued{redis::FindCommand(args[0]), {}, request.mode().database};
  for (const std::string& arg : args) queued.args.Add(arg);
  return queued;
}

// Removes the first line of `bytes`, and returns its number.
int64_t TakeNumberLine(std::string_view& bytes) {
  const size_t end = bytes.find("\r\n");
  if (end == 0 || end == bytes.npos) return -1;
  const std::optional<int64_t> number = redis::ParseInteger(bytes.substr(1, end - 1));
  bytes.remove_prefix(end + 2);
  return number.value_or(-1);
}

}  // namespace

bool ReadsExpiry(const Request& request, size_t first, size_t last) {
  if (!redis::PopsKeysApart(request.command())) return false;
  if (first == last || last - first > kMaxExpiryReads) return false;
  auto slot = [&](size_t key) { return shard::SlotOf(request.key(key), request.mode().database); };
  for (size_t key = first + 1; key < last; ++key) {
    if (slot(key) != slot(first)) return false;
  }
  return true;
}

std::vector<routing::QueuedCommand> PopWithExpiry(const Request& request, size_t first,
                                                  size_t last) {
  std::vector<routing::QueuedCommand> commands;
  commands.reserve(last - first + 1);
  for (size_t key = first; key < last; ++key) {
    commands.push_back(QueuedFor(request, {"pttl", std::string(request.key(key))}));
  }
  commands.push_back(QueuedFor(request, request.Cut(first, last)));
  return commands;
}

// The pop takes from the first key that exists. PTTL is -2 for a missing key, and -1 without a
// time.
std::optional<std::chrono::milliseconds> TakeExpiry(size_t keys, std::string& reply) {
  if (!reply.starts_with('*')) return std::nullopt;  // nothing ran
  constexpr int64_t kMissing = -2;
  std::string_view rest = reply;
  TakeNumberLine(rest);  // the array's length
  int64_t left_ms = kMissing;
  for (size_t i = 0; i < keys; ++i) {
    const int64_t pttl = TakeNumberLine(rest);
    if (left_ms == kMissing) left_ms = pttl;
  }
  reply.erase(0, reply.size() - rest.size());
  if (left_ms < 0) return std::nullopt;
  return std::min(std::chrono::milliseconds(left_ms), kLongestExpiry);
}

std::vector<std::string> UndoWithExpiry(std::vector<std::string> undo,
                                        std::chrono::milliseconds left) {
  if (undo.size() > kMostUnpacked) return undo;
  std::vector<std::string> args = {
      "eval", kUndoScript, "1", undo[1], std::to_string(std::max<int64_t>(left.count(), 0)),
      undo[0]};
  std::move(undo.begin() + 2, undo.end(), std::back_inserter(args));
  return args;
}

}  // namespace kdb::blocking
