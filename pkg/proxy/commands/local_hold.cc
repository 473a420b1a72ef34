#include "pkg/proxy/commands/local_hold.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "pkg/redis/table/hold_rows.h"
#include "pkg/resp/reply_reader.h"
#include "pkg/routing/router_errors.h"

namespace kdb::proxy {
namespace {

using HoldReplies = const std::vector<std::string>&;

// Errors other than UNKNOWN promise that nothing was executed.
std::string HoldFailure(const absl::Status& error, bool changed_before) {
  const std::string text(error.message());
  if (!changed_before && !text.starts_with("UNKNOWN")) return fmt::format("-{}\r\n", text);
  return fmt::format(
      "-UNKNOWN expiry-hold may have changed in only some shard groups; send the command again "
      "({})\r\n",
      text);
}

absl::StatusOr<HoldSummary> HoldsOfAllGroups(HoldReplies replies) {
  HoldSummary summary;
  std::optional<int64_t> left_ms;
  for (const std::string& bytes : replies) {
    if (routing::IsUpgradeReply(bytes)) {
      return absl::UnimplementedError(
          "ERR expiry-hold is not available until the upgrade of all shard groups is finished");
    }
    if (bytes.starts_with('-'))
      return absl::UnavailableError(bytes.substr(1, bytes.find('\r') - 1));
    const std::optional<resp::Reply> reply = resp::ReadReply(bytes);
    if (!reply || reply->elements.size() != 2) {
      return absl::UnavailableError("ERR a shard group's reply is malformed");
    }
    const int64_t start_ms = reply->elements[0].integer;
    summary.uneven |= left_ms && start_ms != summary.start_ms;
    summary.start_ms = std::max(summary.start_ms, start_ms);
    left_ms = std::min(left_ms.value_or(INT64_MAX), reply->elements[1].integer);
  }
  summary.seconds = (left_ms.value_or(0) + 999) / 1000;
  return summary;
}

// Each group has begun at its own log time. With one start, a key is held in whichever group a
// move or a round takes it to.
void AlignHolds(const LocalCall::ShardsRunner& shards, int64_t start_ms, LocalCall::Done done) {
  shards(redis::kKdbSetHold, {redis::kKdbSetHold.name, "from", std::to_string(start_ms)},
         [done = std::move(done)](HoldReplies replies) mutable {
           absl::StatusOr<HoldSummary> holds = HoldsOfAllGroups(replies);
           if (holds.ok() && holds->uneven) {
             holds = absl::AbortedError("the hold ended or changed meanwhile");
           }
           done(holds.ok() ? "+OK\r\n" : HoldFailure(holds.status(), /*changed_before=*/true));
         });
}

void ChangeHolds(const LocalCall::ShardsRunner& shards, int64_t seconds, LocalCall::Done done) {
  shards(redis::kKdbSetHold, {redis::kKdbSetHold.name, "for", std::to_string(seconds)},
         [shards, done = std::move(done)](HoldReplies replies) mutable {
           const absl::StatusOr<HoldSummary> holds = HoldsOfAllGroups(replies);
           if (!holds.ok()) return done(HoldFailure(holds.status(), /*changed_before=*/false));
           if (!holds->uneven) return done("+OK\r\n");
           AlignHolds(shards, holds->start_ms, std::move(done));
         });
}

}  // namespace

absl::StatusOr<HoldSummary> SummarizeHolds(const std::vector<std::string>& replies) {
  absl::StatusOr<HoldSummary> holds = HoldsOfAllGroups(replies);
  return absl::IsUnimplemented(holds.status()) ? HoldSummary() : holds;
}

// The first question keeps a hold from beginning while some group is down or being upgraded.
void SetHold(const LocalCall::ShardsRunner& shards, int64_t seconds, LocalCall::Done done) {
  if (seconds == 0) return ChangeHolds(shards, 0, std::move(done));
  shards(redis::kKdbHold, {redis::kKdbHold.name},
         [shards, seconds, done = std::move(done)](HoldReplies replies) mutable {
           const absl::StatusOr<HoldSummary> holds = HoldsOfAllGroups(replies);
           if (!holds.ok()) return done(HoldFailure(holds.status(), /*changed_before=*/false));
           ChangeHolds(shards, seconds, std::move(done));
         });
}

}  // namespace kdb::proxy
