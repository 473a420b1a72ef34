#include "pkg/blocking/expiring_pops.h"

#include <algorithm>

#include "pkg/redis/table/internal_commands.h"
#include "pkg/shard/database.h"

namespace kdb::blocking {
namespace {

// A longer time to live would overflow the clock.
constexpr std::chrono::milliseconds kLongestExpiry = std::chrono::years(100);

routing::QueuedCommand QueuedFor(const Request& request, const redis::Command& command,
                                 const std::vector<std::string>& args) {
  routing::QueuedCommand queued{&command, {}, request.mode().database};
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

bool ReadsExpiry(const Request& request, size_t first, size_t last) {
  if (last - first > kMaxExpiryReads) return false;
  auto slot = [&](size_t key) { return shard::SlotOf(request.key(key), request.mode().database); };
  for (size_t key = first + 1; key < last; ++key) {
    if (slot(key) != slot(first)) return false;
  }
  return true;
}

}  // namespace

// LMPOP and ZMPOP of several slots may run across groups, and must fail there under their own name.
bool ReadsFacts(const Request& request, size_t first, size_t last) {
  if (!redis::PopsKeysApart(request.command()) || first == last) return false;
  return request.command().timeout_at != 0 || ReadsExpiry(request, first, last);
}

std::vector<routing::QueuedCommand> PopWithFacts(const Request& request, size_t first,
                                                 size_t last) {
  const size_t expiries = ReadsExpiry(request, first, last) ? last - first : 0;
  std::vector<routing::QueuedCommand> commands;
  commands.reserve(expiries + 2);
  auto read = [&](const redis::Command& command, size_t key) {
    commands.push_back(
        QueuedFor(request, command, {std::string(command.name), std::string(request.key(key))}));
  };
  for (size_t i = 0; i < expiries; ++i) read(*redis::FindCommand("pttl"), first + i);
  commands.push_back(QueuedFor(request, request.command(), request.Cut(first, last)));
  read(redis::kKdbWatch, first);
  return commands;
}

// The pop takes from the first key that exists. PTTL is -2 for a missing key, and -1 without a
// time. After a pop the first key is missing or just written, so its version is the group's rev.
PopFacts TakeFacts(std::string& reply) {
  constexpr std::string_view kVersions = "*1\r\n";
  const size_t versions_at = reply.rfind(kVersions);
  if (!reply.starts_with('*') || versions_at == reply.npos) return {};  // nothing ran
  std::string_view version = std::string_view(reply).substr(versions_at + kVersions.size());
  PopFacts facts;
  facts.rev = static_cast<uint64_t>(std::max<int64_t>(TakeNumberLine(version), 0)) / 2;
  reply.resize(versions_at);

  constexpr int64_t kMissing = -2;
  std::string_view rest = reply;
  int64_t left_ms = kMissing;
  for (int64_t commands = TakeNumberLine(rest); commands > 2; --commands) {
    const int64_t pttl = TakeNumberLine(rest);
    if (left_ms == kMissing) left_ms = pttl;
  }
  reply.erase(0, reply.size() - rest.size());
  if (left_ms >= 0)
    facts.time_to_live = std::min(std::chrono::milliseconds(left_ms), kLongestExpiry);
  return facts;
}

}  // namespace kdb::blocking
