// SET SETNX SETEX PSETEX GETSET GETDEL GETEX MSET MSETNX MSETEX.
#include "pkg/exec/call.h"
#include "pkg/exec/commands/string_conditions.h"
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

// Returns nullopt for an expiry without a time.
absl::StatusOr<std::optional<int64_t>> TimeOfExpiry(const Call& call, const Expiry& expiry) {
  if (!expiry.has_time()) return std::nullopt;
  return redis::ExpiryMillis(expiry, call.keys.now_ms(), call.command.name);
}

void StoreWithExpiry(Call& call, Entry& entry, std::string_view value, const Expiry& expiry,
                     std::optional<int64_t> expire_ms) {
  expiry.kind == Expiry::Kind::kKeep ? call.keys.StoreKeepingExpiry(entry, value)
                                     : call.keys.StoreString(entry, value, expire_ms);
}

absl::Status SetCommand(Call& call) {
  KDB_ASSIGN_OR_RETURN(SetOptions options, redis::ParseSetOptions(call.args, call.env.level));
  if (options.compares() && call.env.level < 1) return redis::SyntaxError();
  KDB_ASSIGN_OR_RETURN(const std::optional<int64_t> expire_ms, TimeOfExpiry(call, options.expiry));
  Entry entry;
  KDB_RETURN_IF_ERROR(options.get || options.compares()
                          ? call.keys.FindForWrite(call.args[1], &entry)
                          : call.keys.FindToReplace(call.args[1], &entry));
  if (options.get && entry.found() && !entry.is_string()) return WrongType();
  if (options.get) KDB_RETURN_IF_ERROR(ReplyOldValue(call, entry));
  bool allowed = Permits(options.presence, entry.found());
  if (allowed) {
    KDB_ASSIGN_OR_RETURN(allowed, Meets(call.keys, entry, options.condition, options.match));
  }
  if (allowed) StoreWithExpiry(call, entry, call.args[2], options.expiry, expire_ms);
  if (options.get) return absl::OkStatus();
  return allowed ? call.ReplyOk() : call.ReplyNull();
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
  KDB_ASSIGN_OR_RETURN(const std::optional<int64_t> expire_ms, TimeOfExpiry(call, expiry));
  KDB_RETURN_IF_ERROR(ReplyOldValue(call, entry));
  bool persists = expiry.kind == Expiry::Kind::kPersist && entry.head().expire_ms;
  if (expiry.has_time() || persists) call.keys.SetExpiry(entry, expire_ms);
  return absl::OkStatus();
}

// Stores all pairs if every key meets the condition, and returns whether it did.
absl::StatusOr<bool> StoreAll(Call& call, const redis::MultiSet& set) {
  KDB_ASSIGN_OR_RETURN(const std::optional<int64_t> expire_ms, TimeOfExpiry(call, set.expiry));
  // A key with an expiry has three records, so the op's limit of keys is not low enough for it.
  constexpr size_t kLeastBytesPerExpiringKey = 300;
  if (expire_ms) call.keys.work().Expect(set.pairs.size() / 2 * kLeastBytesPerExpiringKey);
  Entry entry;
  for (size_t i = 0; set.condition != redis::Condition::kAlways && i < set.pairs.size(); i += 2) {
    KDB_RETURN_IF_ERROR(call.keys.FindToReplace(set.pairs[i], &entry));
    if (!Permits(set.condition, entry.found())) return false;
  }
  for (size_t i = 0; i < set.pairs.size(); i += 2) {
    KDB_RETURN_IF_ERROR(call.keys.FindToReplace(set.pairs[i], &entry));
    StoreWithExpiry(call, entry, set.pairs[i + 1], set.expiry, expire_ms);
  }
  return true;
}

absl::Status MSet(Call& call) {
  if (call.args.size() % 2 == 0) return redis::WrongArgumentCount(call.command.name);
  KDB_RETURN_IF_ERROR(StoreAll(call, {call.args.subspan(1)}).status());
  return call.ReplyOk();
}

absl::Status MSetNx(Call& call) {
  if (call.args.size() % 2 == 0) return redis::WrongArgumentCount(call.command.name);
  KDB_ASSIGN_OR_RETURN(const bool stored,
                       StoreAll(call, {call.args.subspan(1), redis::Condition::kIfAbsent}));
  return call.ReplyInteger(stored ? 1 : 0);
}

absl::Status MSetEx(Call& call) {
  KDB_ASSIGN_OR_RETURN(const redis::MultiSet set, redis::ParseMultiSet(call.args));
  KDB_ASSIGN_OR_RETURN(const bool stored, StoreAll(call, set));
  return call.ReplyInteger(stored ? 1 : 0);
}

constexpr ExecutorRow kStringWriteRows[] = {
    {"set", SetCommand}, {"setnx", SetNx}, {"setex", SetEx}, {"psetex", PSetEx}, {"getset", GetSet},
    {"getdel", GetDel},  {"getex", GetEx}, {"mset", MSet},   {"msetnx", MSetNx}, {"msetex", MSetEx},
};

}  // namespace

std::span<const ExecutorRow> StringWriteExecutors() { return kStringWriteRows; }

}  // namespace kdb::exec
