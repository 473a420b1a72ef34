// SET SETNX SETEX PSETEX GETSET GETDEL GETEX MSET MSETNX.
#include "pkg/exec/call.h"
#include "pkg/redis/parse.h"

namespace kdb::exec {
namespace {

using redis::Expiry;
using redis::SetOptions;

absl::Status ReplyOldValue(Call& call, Entry& entry) {
  if (!entry.found()) {
    call.reply.Null();
    return absl::OkStatus();
  }
  KDB_ASSIGN_OR_RETURN(const std::string_view value, call.keys.Value(entry));
  call.reply.Bulk(value);
  return absl::OkStatus();
}

// Whether the condition lets SET replace what is there.
absl::StatusOr<bool> Allows(const Call& call, const SetOptions& options, Entry& entry) {
  switch (options.condition) {
    case SetOptions::Condition::kAlways:
      return true;
    case SetOptions::Condition::kIfAbsent:
      return !entry.found();
    case SetOptions::Condition::kIfPresent:
      return entry.found();
    case SetOptions::Condition::kIfEqual:
    case SetOptions::Condition::kIfDifferent:
      break;
  }
  const bool if_equal = options.condition == SetOptions::Condition::kIfEqual;
  if (!entry.found()) return !if_equal;
  KDB_ASSIGN_OR_RETURN(const bool equal, call.keys.Equals(entry, options.match));
  return equal == if_equal;
}

absl::Status SetCommand(Call& call) {
  KDB_ASSIGN_OR_RETURN(SetOptions options, redis::ParseSetOptions(call.args));
  if (options.compares() && call.env.level < 1) return redis::SyntaxError();
  std::optional<int64_t> expire_ms;
  if (options.expiry.has_time()) {
    KDB_ASSIGN_OR_RETURN(
        expire_ms, redis::ExpiryMillis(options.expiry, call.keys.now_ms(), call.command.name));
  }
  Entry entry;
  KDB_RETURN_IF_ERROR(options.get || options.compares()
                          ? call.keys.FindForWrite(call.args[1], &entry)
                          : call.keys.FindToReplace(call.args[1], &entry));
  if ((options.get || options.compares()) && entry.found() && !entry.is_string()) {
    return WrongType();
  }
  if (options.get) KDB_RETURN_IF_ERROR(ReplyOldValue(call, entry));
  KDB_ASSIGN_OR_RETURN(const bool allowed, Allows(call, options, entry));
  if (!allowed) {
    if (!options.get) call.reply.Null();
    return absl::OkStatus();
  }
  if (options.expiry.kind == Expiry::Kind::kKeep) {
    call.keys.StoreKeepingExpiry(entry, call.args[2]);
  } else {
    call.keys.StoreString(entry, call.args[2], expire_ms);
  }
  if (!options.get) call.reply.Ok();
  return absl::OkStatus();
}

absl::Status SetNx(Call& call) {
  Entry entry;
  KDB_RETURN_IF_ERROR(call.keys.FindToReplace(call.args[1], &entry));
  if (!entry.found()) call.keys.StoreString(entry, call.args[2], std::nullopt);
  call.reply.Integer(entry.found() ? 0 : 1);
  return absl::OkStatus();
}

// SETEX and PSETEX: key, time, value.
absl::Status SetWithTime(Call& call, Expiry::Kind unit) {
  const Expiry expiry{unit, call.args[2]};
  KDB_ASSIGN_OR_RETURN(int64_t expire_ms,
                       redis::ExpiryMillis(expiry, call.keys.now_ms(), call.command.name));
  Entry entry;
  KDB_RETURN_IF_ERROR(call.keys.FindToReplace(call.args[1], &entry));
  call.keys.StoreString(entry, call.args[3], expire_ms);
  call.reply.Ok();
  return absl::OkStatus();
}
absl::Status SetEx(Call& call) { return SetWithTime(call, Expiry::Kind::kSeconds); }
absl::Status PSetEx(Call& call) { return SetWithTime(call, Expiry::Kind::kMillis); }

absl::Status GetSet(Call& call) {
  Entry entry;
  KDB_RETURN_IF_ERROR(call.keys.FindForWrite(call.args[1], &entry));
  if (entry.found() && !entry.is_string()) return WrongType();
  KDB_RETURN_IF_ERROR(ReplyOldValue(call, entry));
  call.keys.StoreString(entry, call.args[2], std::nullopt);
  return absl::OkStatus();
}

absl::Status GetDel(Call& call) {
  Entry entry;
  KDB_RETURN_IF_ERROR(call.keys.FindForWrite(call.args[1], &entry));
  if (entry.found() && !entry.is_string()) return WrongType();
  KDB_RETURN_IF_ERROR(ReplyOldValue(call, entry));
  if (entry.found()) call.keys.Erase(entry);
  return absl::OkStatus();
}

absl::Status GetEx(Call& call) {
  KDB_ASSIGN_OR_RETURN(Expiry expiry, redis::ParseGetexOptions(call.args));
  Entry entry;
  KDB_RETURN_IF_ERROR(call.keys.FindForWrite(call.args[1], &entry));
  if (!entry.found()) {
    call.reply.Null();
    return absl::OkStatus();
  }
  if (!entry.is_string()) return WrongType();
  std::optional<int64_t> expire_ms;
  if (expiry.has_time()) {
    KDB_ASSIGN_OR_RETURN(expire_ms,
                         redis::ExpiryMillis(expiry, call.keys.now_ms(), call.command.name));
  }
  KDB_RETURN_IF_ERROR(ReplyOldValue(call, entry));
  bool persists = expiry.kind == Expiry::Kind::kPersist && entry.head().expire_ms;
  if (expiry.has_time() || persists) call.keys.SetExpiry(entry, expire_ms);
  return absl::OkStatus();
}

absl::Status StoreAll(Call& call) {
  Entry entry;
  for (size_t i = 1; i < call.args.size(); i += 2) {
    KDB_RETURN_IF_ERROR(call.keys.FindToReplace(call.args[i], &entry));
    call.keys.StoreString(entry, call.args[i + 1], std::nullopt);
  }
  return absl::OkStatus();
}

absl::Status MSet(Call& call) {
  if (call.args.size() % 2 == 0) {
    return redis::WrongArgumentCount(call.command.name);
  }
  KDB_RETURN_IF_ERROR(StoreAll(call));
  call.reply.Ok();
  return absl::OkStatus();
}

absl::Status MSetNx(Call& call) {
  if (call.args.size() % 2 == 0) {
    return redis::WrongArgumentCount(call.command.name);
  }
  Entry entry;
  for (size_t i = 1; i < call.args.size(); i += 2) {
    KDB_RETURN_IF_ERROR(call.keys.FindToReplace(call.args[i], &entry));
    if (entry.found()) {
      call.reply.Integer(0);
      return absl::OkStatus();
    }
  }
  KDB_RETURN_IF_ERROR(StoreAll(call));
  call.reply.Integer(1);
  return absl::OkStatus();
}

constexpr ExecutorRow kStringWriteRows[] = {
    {"set", SetCommand}, {"setnx", SetNx}, {"setex", SetEx}, {"psetex", PSetEx}, {"getset", GetSet},
    {"getdel", GetDel},  {"getex", GetEx}, {"mset", MSet},   {"msetnx", MSetNx},
};

}  // namespace

std::span<const ExecutorRow> StringWriteExecutors() { return kStringWriteRows; }

}  // namespace kdb::exec
