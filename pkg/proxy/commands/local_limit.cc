#include "pkg/proxy/commands/local_limit.h"

#include <optional>
#include <string>
#include <utility>

#include "pkg/redis/table/limit_rows.h"
#include "pkg/resp/reply_reader.h"
#include "pkg/shard/database_limit.h"

namespace kdb::proxy {
namespace {

absl::StatusOr<LimitSummary> SummarizeLimit(const routing::GroupReplies& replies) {
  const std::string& bytes = replies.parts.at(0);
  if (bytes.starts_with('-')) return absl::UnavailableError(bytes.substr(1, bytes.find('\r') - 1));
  const std::optional<resp::Reply> reply = resp::ReadReply(bytes);
  if (!reply || reply->elements.size() < 4) {
    return absl::InternalError("ERR a shard group's reply is malformed");
  }
  const auto number = [&](size_t i) { return static_cast<uint64_t>(reply->elements[i].integer); };
  const bool only_expiring = number(1) == 1 + static_cast<uint64_t>(shard::Eviction::kOnlyExpiring);
  return LimitSummary{number(0), number(1) != 0, number(2), number(3), only_expiring};
}

}  // namespace

void AskLimit(LocalCall& call, absl::AnyInvocable<void(const absl::StatusOr<LimitSummary>&)> done) {
  if (!call.MayHaveLimit()) return done(LimitSummary());
  call.AskDatabase(redis::kKdbLimit,
                   [done = std::move(done)](const routing::GroupReplies& replies) mutable {
                     done(SummarizeLimit(replies));
                   });
}

}  // namespace kdb::proxy
