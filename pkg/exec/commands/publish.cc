// PUBLISH and SPUBLISH in transactions and scripts; which events of keys are published.
#include <optional>
#include <string>

#include "pkg/exec/call.h"
#include "pkg/exec/limit_advice.h"
#include "pkg/exec/outbox.h"
#include "pkg/redis/receivers.h"
#include "pkg/redis/table/internal_commands.h"

namespace kdb::exec {
namespace {

// Returns nothing if the op must wait for an entry that has the number.
std::optional<int64_t> CountReceivers(const Call& call, bool shard_channel) {
  if (call.env.level < kReceiverLevel) return 0;
  if (call.env.receivers == nullptr) return redis::Receivers::kUnknown;
  return call.env.receivers->Count(call.args[1], shard_channel, call.env.op->may_defer);
}

absl::Status Publish(Call& call) {
  if (call.args[1].size() > Outbox::kMaxChannelBytes) {
    return ReplyError(
        call, WithAdvice(call.env, "ERR the name of the channel is too long", "use at most 4 KiB"));
  }
  const bool shard_channel = call.command.name == "spublish";
  const std::optional<int64_t> receivers = CountReceivers(call, shard_channel);
  if (!receivers) {
    call.stop.cause = Stop::Cause::kDeferred;
    return call.ReplyNull();
  }
  call.env.usage.published_bytes += Outbox::Cost(call.args[1], call.args[2]);
  if (call.env.outbox != nullptr) {
    call.env.outbox->Publish({.shard_channel = shard_channel,
                              .channel = std::string(call.args[1]),
                              .payload = std::string(call.args[2])});
  }
  call.reply.Integer(*receivers);
  return absl::OkStatus();
}

absl::Status KdbEvents(Call& call) {
  std::string letters;
  KDB_ASSIGN_OR_RETURN(const bool set, call.env.reader.Get(EventsKey(), &letters));
  // Apply level 1 does not tell "never set" from "none".
  set || call.env.level == 1 ? call.reply.Bulk(letters) : call.reply.Null();
  return absl::OkStatus();
}

absl::Status KdbSetEvents(Call& call) {
  const std::optional<uint32_t> classes = redis::ParseEventClasses(call.args[1]);
  if (!classes.has_value()) return ReplyError(call, "ERR unknown event class");
  call.env.writer->Put(EventsKey(), redis::StoredEventClasses(*classes, call.env.level));
  if (call.env.outbox != nullptr) call.env.outbox->SetEvents(*classes);
  call.reply.Ok();
  return absl::OkStatus();
}

constexpr ExecutorRow kPublishRows[] = {{"publish", Publish},
                                        {"spublish", Publish},
                                        {redis::kKdbEvents.name, KdbEvents},
                                        {redis::kKdbSetEvents.name, KdbSetEvents}};

}  // namespace

std::span<const ExecutorRow> PublishExecutors() { return kPublishRows; }

}  // namespace kdb::exec
