#include "pkg/proxy/commands/local_hold.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "pkg/redis/table/hold_rows.h"
#include "pkg/resp/reply_reader.h"

namespace kdb::proxy {
namespace {

using HoldReplies = const routing::GroupReplies&;

// A client has this long to repeat a command that began a hold in only some groups.
constexpr int64_t kMaxHoldRetryMs = 60'000;
constexpr char kHoldGapReply[] =
    "-ERR the expiry pause was interrupted in a shard group, so keys may have expired; end the "
    "pause with CONFIG SET expiry-hold 0, and start the import again\r\n";

// A later start deletes the held keys that are due by then.
bool LosesHeldKeys(const HoldSummary& before, int64_t start_ms) {
  return before.first_start_ms != 0 &&
         start_ms - before.first_start_ms > (before.uneven ? kMaxHoldRetryMs : 0);
}

// Errors other than UNKNOWN promise that nothing was executed.
std::string HoldFailure(const absl::Status& error, bool changed_before) {
  const std::string text(error.message());
  if (!changed_before && !absl::IsUnknown(error)) return fmt::format("-{}\r\n", text);
  return fmt::format(
      "-UNKNOWN expiry-hold may have changed in only some shard groups; send the command again "
      "({})\r\n",
      text);
}

// Each group has begun at its own log time. With one start, a key is held in whichever group a
// move or a round takes it to.
void AlignHolds(const LocalCall::ShardsRunner& shards, int64_t start_ms, LocalCall::Done done) {
  shards(redis::kKdbSetHold, {redis::kKdbSetHold.name, "from", std::to_string(start_ms)},
         [done = std::move(done)](HoldReplies replies) mutable {
           absl::StatusOr<HoldSummary> holds = SummarizeHolds(replies);
           if (holds.ok() && holds->uneven) {
             holds = absl::AbortedError("the expiry pause ended or changed during the command");
           }
           done(holds.ok() ? "+OK\r\n" : HoldFailure(holds.status(), /*changed_before=*/true));
         });
}

// A hold may have ended since `before` was read, so this looks for a gap again.
void ChangeHolds(const LocalCall::ShardsRunner& shards, int64_t seconds, const HoldSummary& before,
                 LocalCall::Done done) {
  shards(redis::kKdbSetHold, {redis::kKdbSetHold.name, "for", std::to_string(seconds)},
         [shards, before, done = std::move(done)](HoldReplies replies) mutable {
           const absl::StatusOr<HoldSummary> holds = SummarizeHolds(replies);
           if (!holds.ok()) return done(HoldFailure(holds.status(), /*changed_before=*/false));
           if (LosesHeldKeys(before, holds->start_ms)) return done(kHoldGapReply);
           if (!holds->uneven) return done("+OK\r\n");
           AlignHolds(shards, holds->start_ms, std::move(done));
         });
}

}  // namespace

absl::StatusOr<HoldSummary> SummarizeHolds(const routing::GroupReplies& replies) {
  HoldSummary summary;
  std::optional<int64_t> left_ms;
  for (const std::string& bytes : replies.parts) {
    if (bytes.starts_with('-')) {
      const std::string text = bytes.substr(1, bytes.find('\r') - 1);
      const bool unknown = replies.kind == routing::ReplyKind::kUnknown;
      return unknown ? absl::UnknownError(text) : absl::UnavailableError(text);
    }
    const std::optional<resp::Reply> reply = resp::ReadReply(bytes);
    if (!reply || reply->elements.size() != 2) {
      return absl::UnavailableError("ERR a shard group's reply is malformed");
    }
    const int64_t start_ms = reply->elements[0].integer;
    summary.uneven |= left_ms && start_ms != summary.start_ms;
    summary.start_ms = std::max(summary.start_ms, start_ms);
    if (start_ms != 0 && (summary.first_start_ms == 0 || start_ms < summary.first_start_ms)) {
      summary.first_start_ms = start_ms;
    }
    left_ms = std::min(left_ms.value_or(INT64_MAX), reply->elements[1].integer);
  }
  summary.seconds = (left_ms.value_or(0) + 999) / 1000;
  return summary;
}

// The first question keeps a hold from beginning while some group is down.
void SetHold(const LocalCall::ShardsRunner& shards, int64_t seconds, int64_t now_ms,
             LocalCall::Done done) {
  if (seconds == 0) return ChangeHolds(shards, 0, {}, std::move(done));
  shards(redis::kKdbHold, {redis::kKdbHold.name},
         [shards, seconds, now_ms, done = std::move(done)](HoldReplies replies) mutable {
           const absl::StatusOr<HoldSummary> holds = SummarizeHolds(replies);
           if (!holds.ok()) return done(HoldFailure(holds.status(), /*changed_before=*/false));
           const int64_t start_ms = holds->seconds == 0 ? now_ms : holds->start_ms;
           if (LosesHeldKeys(*holds, start_ms)) return done(kHoldGapReply);
           ChangeHolds(shards, seconds, *holds, std::move(done));
         });
}

}  // namespace kdb::proxy
