#include "pkg/rpc/name_watch.h"

#include <algorithm>
#include <utility>

#include "pkg/base/host_port.h"
#include "pkg/base/mutant.h"

namespace kdb::rpc {
namespace {

// Between look-ups of a name whose channel is in use.
constexpr std::chrono::nanoseconds kShortestGap = std::chrono::seconds(2);
constexpr std::chrono::nanoseconds kLongestGap = std::chrono::minutes(5);

}  // namespace

NameWatch::NameWatch(const std::string& address, Time now, WatchedNames names)
    : names_(std::move(names)), doubted_at_(now), asked_at_(now) {
  const absl::StatusOr<HostPort> where = ParseAddress(address);
  if (!where.ok() || address.starts_with('[')) return;
  if (where->host.find_first_not_of("0123456789.") == std::string::npos) return;
  host_ = where->host;
  moves_ = names_.moves(host_);
  // Later answers need one to be compared with, and gRPC reads /etc/hosts by itself.
  names_.refresh(host_);
}

bool NameWatch::HasMoved(Time now) {
  if (host_.empty()) return false;
  if (now - asked_at_ >= std::clamp((asked_at_ - doubted_at_) / 2, kShortestGap, kLongestGap)) {
    asked_at_ = now;
    names_.refresh(host_);
  }
  return names_.moves(host_) != moves_ && !KDB_MUTANT(moved_name_keeps_channel);
}

}  // namespace kdb::rpc
