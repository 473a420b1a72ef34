#include "pkg/exec/executor.h"

#include <fmt/format.h>

#include "absl/container/flat_hash_map.h"
#include "pkg/exec/call.h"
#include "pkg/exec/keyspace/event_stream.h"
#include "pkg/exec/limit_advice.h"
#include "pkg/exec/limits/admission.h"
#include "pkg/exec/outbox.h"
#include "pkg/storage/key_hash.h"

namespace kdb::exec {
namespace {

using Executors = absl::flat_hash_map<std::string_view, Executor, storage::KeyHash>;

Executors AllExecutors() {
  Executors all;
  for (std::span<const ExecutorRow> family : {BitmapExecutors(),
                                              HashExpireExecutors(),
                                              HoldExecutors(),
                                              LimitExecutors(),
                                              HyperLogLogExecutors(),
                                              GeoExecutors(),
                                              JsonReadExecutors(),
                                              JsonUpdateExecutors(),
                                              JsonWriteExecutors(),
                                              SortExecutors(),
                                              FunctionCallExecutors(),
                                              FunctionChangeExecutors(),
                                              ClusterSlotExecutors(),
                                              BitFieldExecutors(),
                                              BitOpExecutors(),
                                              KeyDumpExecutors(),
                                              KeyInspectExecutors(),
                                              KeyTransferExecutors(),
                                              StringCompareExecutors(),
                                              StringConditionExecutors(),
                                              StringReadExecutors(),
                                              StringWriteExecutors(),
                                              StringRangeExecutors(),
                                              StringNumberExecutors(),
                                              GenericKeyExecutors(),
                                              GenericExpireExecutors(),
                                              GenericKeyspaceExecutors(),
                                              GenericScanExecutors(),
                                              InternalExecutors(),
                                              PublishExecutors(),
                                              ScriptExecutors(),
                                              HashExecutors(),
                                              HashFieldExecutors(),
                                              ListExecutors(),
                                              ListPopExecutors(),
                                              SetExecutors(),
                                              SetAlgebraExecutors(),
                                              SortedSetExecutors(),
                                              SortedSetRangeExecutors(),
                                              StreamEntryExecutors(),
                                              StreamGroupExecutors(),
                                              StreamIdempotenceExecutors(),
                                              StreamInfoExecutors(),
                                              StreamPendingExecutors(),
                                              StreamRemovalExecutors(),
                                              StreamRuleExecutors(),
                                              StreamReadExecutors()}) {
    for (const ExecutorRow& row : family) all.emplace(row.name, row.run);
  }
  return all;
}

// Takes the command's op back, with an error that names the limit.
absl::Status ReplyOverLimit(Call& call, Interruption::Cause cause, std::string_view limit) {
  call.stop.cause = Stop::Cause::kError;
  return ReplyError(
      call, fmt::format("ERR nothing was written: '{}' needs more than {}; {}", call.command.name,
                        limit, LimitAdvice(call.env, call.command, cause)));
}

absl::Status ReplyInterrupted(Call& call, const Interruption& interruption) {
  call.reply.Rewind(call.reply_begin);
  switch (interruption.cause) {
    case Interruption::Cause::kSteps:
      if (call.env.quick) return absl::OutOfRangeError("the command takes long");
      return ReplyOverLimit(call, interruption.cause,
                            "the 200 million steps of one command, transaction or script");
    case Interruption::Cause::kMemory:
      return ReplyOverLimit(call, interruption.cause,
                            fmt::format("{} MiB (op-memory)", call.env.max_op_bytes >> 20));
    case Interruption::Cause::kWideWrite:
      call.env.events.Clear();  // their changes are taken back
      call.stop.cause = Stop::Cause::kError;
      return ReplyError(call, WideWriteError(call.command, call.env.max_op_bytes));
    case Interruption::Cause::kReply:
      return ReplyTooLarge(call,
                           fmt::format("the limit is {} MiB; {}", call.env.max_reply_bytes >> 20,
                                       LimitAdvice(call.env, call.command, interruption.cause)));
    case Interruption::Cause::kLate:
      call.stop.cause = Stop::Cause::kLate;
      return ReplyError(call, "ERR the command took too long");
    case Interruption::Cause::kCopy:
      call.stop.cause = Stop::Cause::kCopied;
      return ReplyError(call, "ERR the key is being copied");
    case Interruption::Cause::kEngine:
      break;
  }
  return interruption.status;
}

absl::Status Run(Executor executor, Call& call) {
  try {
    if (IsWideWrite(call.env, call.command, call.args)) call.keys.BeginWideWrite();
    absl::Status status = call.env.limited.any() ? AdmitGrowth(call) : absl::OkStatus();
    if (status.ok() && call.env.streamed[call.env.database]) status = ExpectExpiredValues(call);
    if (status.ok()) status = executor(call);
    if (!status.ok() && !redis::IsClientError(status)) return status;
    call.keys.CheckWideWrite();
    if (status.ok()) return status;
    call.reply.Rewind(call.reply_begin);
    return ReplyError(call, redis::ErrorText(status));
  } catch (const Interruption& interruption) {
    return ReplyInterrupted(call, interruption);
  }
}

absl::Status Dispatch(Call& call) {
  Environment& env = call.env;
  Executor run = FindExecutor(call.command.name);
  if (run == nullptr) return ReplyError(call, "ERR this command does not run on a shard");
  const bool tried = env.op->try_steps && call.command.is(redis::kEvaluates);
  if (redis::Writes(call.command) && env.writer == nullptr && !tried) {
    return ReplyError(call, "ERR a write command was sent as a read");
  }
  const uint64_t draws = env.usage.random_draws;
  absl::Status status = Run(run, call);
  // Every script takes a seed, so RunScript checks whether it was used.
  if (env.memory_only && env.usage.random_draws != draws && !call.command.is(redis::kEvaluates)) {
    status.Update(DrewInMemory());
  }
  env.usage.work = call.keys.work().steps();
  status.Update(call.keys.status());
  // A command that fails may still have deleted expired keys.
  if (status.ok() && !env.events.empty()) {
    const absl::StatusOr<int64_t> steps = AppendEvents(env);
    status = steps.status();
    env.usage.work += steps.value_or(0);
  }
  env.events.Clear();
  if (env.borrowing == nullptr || status != MissedRecord()) return status;
  call.reply.Rewind(call.reply_begin);
  return call.ReplyNull();
}

}  // namespace

Executor FindExecutor(std::string_view name) {
  static const Executors kExecutors = AllExecutors();
  auto it = kExecutors.find(name);
  return it == kExecutors.end() ? nullptr : it->second;
}

absl::Status ReplyTooLarge(Call& call, std::string_view advice) {
  call.stop.reply_too_large = true;
  call.reply.Rewind(call.reply_begin);
  return ReplyError(call, fmt::format("ERR the reply would be too large: {}", advice));
}

absl::StatusOr<Stop> Execute(const redis::Command& command, std::span<const std::string_view> args,
                             Environment& env, resp::ReplyWriter& reply) {
  Keyspace keys(env, &command);
  Call call{command, args, env, keys, reply};
  KDB_RETURN_IF_ERROR(Dispatch(call));
  return call.stop;
}

}  // namespace kdb::exec
