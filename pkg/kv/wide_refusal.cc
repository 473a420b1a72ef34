#include "pkg/kv/wide_refusal.h"

#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "pkg/exec/keyspace/event_rule.h"
#include "pkg/exec/keyspace/ordered_scan.h"
#include "pkg/exec/wide_write.h"
#include "pkg/kv/growth.h"
#include "pkg/kv/op_limits.h"
#include "pkg/redis/command.h"

namespace kdb::kv {
namespace {

// A byte of a command counts less often than this, so smaller batches need not be decoded.
constexpr size_t kMostWideGrowth = 128;

// A rule that cannot be read counts as one. The replica learns of the error when it applies events.
bool MayHaveEventStream(const storage::Engine& state, uint8_t database) {
  if (database == 0 || database >= redis::kDatabases) return false;
  const auto rule = exec::ReadEventRule(*state.NewSnapshot(), database);
  return !rule.ok() || rule->has_value();
}

std::optional<std::string> WideErrorOf(const wire::Op& op, const storage::Engine& state,
                                       size_t max_op_bytes) {
  for (size_t i = 0; i < op.commands.size(); ++i) {
    const wire::CommandArgs& args = op.commands[i];
    const redis::Command* command = nullptr;
    if (!exec::ResolveOnShard(args, &command).ok()) continue;
    std::vector<int> keys;
    redis::KeyPositions(*command, args, &keys);
    // Apply refuses these at every level, in a way that lets the proxy split them.
    if (keys.size() > MaxKeysOfWrite(max_op_bytes)) continue;
    const auto too_wide = [&](bool streamed) {
      return exec::LooksTooWide(*command, args, streamed, max_op_bytes);
    };
    if (too_wide(true) && (too_wide(false) || MayHaveEventStream(state, op.database(i)))) {
      return "-" + exec::WideWriteError(*command, max_op_bytes) + "\r\n";
    }
  }
  return std::nullopt;
}

}  // namespace

WideRefusals RefuseWideWrites(wire::BatchDraft& batch, const storage::Engine& state,
                              size_t max_op_bytes) {
  const std::string_view bytes = batch.Encoded();
  const auto is_narrow = [](std::string_view name, size_t /*arguments*/) {
    const redis::Command* command = redis::FindCommand(name);
    return command == nullptr || !exec::MayBeWideWrite(*command);
  };
  if (bytes.size() < max_op_bytes / kMostWideGrowth || wire::AllCommands(bytes, is_narrow))
    return {};
  WideRefusals refusals;
  std::vector<wire::Op>& ops = batch.Decoded().ops;
  for (size_t i = 0; i < ops.size(); ++i) {
    std::optional<std::string> error = WideErrorOf(ops[i], state, max_op_bytes);
    if (!error) continue;
    refusals.emplace(i, *std::move(error));
    RefuseOp(batch, ops[i]);
  }
  return refusals;
}

Payload ExplainWideRefusals(const WideRefusals& refusals, Payload reply) {
  if (refusals.empty()) return reply;
  const absl::StatusOr<wire::BatchReply> decoded = wire::DecodeBatchReply(reply.view());
  if (!decoded.ok() || decoded->code != wire::BatchCode::kExecuted) return reply;
  wire::BatchReplyBuilder builder;
  builder.Start(decoded->session, decoded->seq, decoded->log_time_ms);
  for (size_t i = 0; i < decoded->results.size(); ++i) {
    wire::Result result = decoded->results[i];
    const auto refusal = refusals.find(i);
    const bool refused =
        result.code == wire::ResultCode::kFailed && result.reply.starts_with("-OOM ");
    // As in apply, the error is a reply. After `failed`, a proxy would run an MSET in parts.
    if (refused && refusal != refusals.end()) result = {.reply = refusal->second};
    builder.AddResult(result);
  }
  return Payload(builder.Finish());
}

}  // namespace kdb::kv
