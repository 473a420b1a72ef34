// APPEND SETRANGE.
#include <algorithm>

#include "pkg/exec/call.h"
#include "pkg/redis/parse.h"

namespace kdb::exec {
namespace {

bool TooLong(const Call& call, uint64_t size, uint64_t more) {
  const uint64_t limit = call.env.limits.max_value_bytes;
  return size > limit || more > limit - size;
}

absl::Status Append(Call& call) {
  const std::string_view tail = call.args[2];
  Entry entry;
  KDB_RETURN_IF_ERROR(call.keys.FindForWrite(call.args[1], &entry));
  const size_t length = entry.length();
  if (entry.found()) {
    if (!entry.is_string()) return WrongType();
    if (TooLong(call, length, tail.size())) return redis::ValueTooLong();
  }
  KDB_RETURN_IF_ERROR(call.keys.Patch(entry, length, tail));
  call.reply.Integer(static_cast<int64_t>(length + tail.size()));
  return absl::OkStatus();
}

absl::Status SetRange(Call& call) {
  KDB_ASSIGN_OR_RETURN(int64_t offset, redis::IntegerArgument(call.args[2]));
  if (offset < 0) return ReplyError(call, "ERR offset is out of range");
  const std::string_view patch = call.args[3];
  Entry entry;
  KDB_RETURN_IF_ERROR(call.keys.FindForWrite(call.args[1], &entry));
  if (entry.found() && !entry.is_string()) return WrongType();
  const size_t length = entry.length();
  if (patch.empty()) {
    call.reply.Integer(static_cast<int64_t>(length));
    return absl::OkStatus();
  }
  if (TooLong(call, offset, patch.size())) return redis::ValueTooLong();
  const auto begin = static_cast<size_t>(offset);
  KDB_RETURN_IF_ERROR(call.keys.Patch(entry, begin, patch));
  call.reply.Integer(static_cast<int64_t>(std::max(length, begin + patch.size())));
  return absl::OkStatus();
}

constexpr ExecutorRow kStringRangeRows[] = {{"append", Append}, {"setrange", SetRange}};

}  // namespace

std::span<const ExecutorRow> StringRangeExecutors() { return kStringRangeRows; }

}  // namespace kdb::exec
