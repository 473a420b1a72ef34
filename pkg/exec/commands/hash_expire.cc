// The commands for the expiry of fields. Redis checks the key's type before their arguments.
#include "pkg/exec/call.h"
#include "pkg/exec/types/collection.h"
#include "pkg/redis/field_times.h"

namespace kdb::exec {
namespace {

// The replies for one field.
constexpr int64_t kFieldMissing = -2;
constexpr int64_t kFieldPersistent = -1;
constexpr int64_t kFieldRefused = 0;
constexpr int64_t kFieldChanged = 1;
constexpr int64_t kFieldDeleted = 2;

// Replies with an integer for each field. `visit` gives it for those that exist.
void ReplyPerField(Call& call, Hash& hash, redis::ArgSpan fields,
                   absl::FunctionRef<int64_t(uint64_t rank)> visit) {
  call.reply.Array(fields.size());
  for (const std::string_view field : fields) {
    const std::optional<uint64_t> rank = hash.Find(field);
    call.reply.Integer(rank ? visit(*rank) : kFieldMissing);
  }
}

absl::Status ExpireFields(Call& call, redis::ExpireUnit unit) {
  KDB_ASSIGN_OR_RETURN(const auto hash, call.keys.Open<Hash>(call.args[1]));
  KDB_ASSIGN_OR_RETURN(int64_t when_ms, redis::ParseFieldTime(call.args[2], call.command.name, unit,
                                                              call.env.now_ms));
  KDB_ASSIGN_OR_RETURN(const redis::ExpiringFields wanted,
                       redis::ParseExpiringFields(call.ArgumentsFrom(3), call.env.level));
  if (!unit.absolute) when_ms = EndOfTtl(call.env, hash->slot(), when_ms);
  const bool deletes = IsPast(call.env, hash->slot(), when_ms);
  bool changed = false;
  ReplyPerField(call, *hash, wanted.fields, [&](uint64_t rank) {
    if (!redis::ExpireAllowed(wanted.condition, hash->ExpiryAt(rank), when_ms))
      return kFieldRefused;
    hash->SetExpiryAt(rank, when_ms);
    changed = true;
    return deletes ? kFieldDeleted : kFieldChanged;
  });
  if (changed) call.keys.Save(*hash, deletes ? "hdel" : "hexpire");
  return absl::OkStatus();
}

// Unlike those of keys, these times are rounded up to seconds.
absl::Status ReplyFieldTimes(Call& call, redis::ExpireUnit unit) {
  KDB_ASSIGN_OR_RETURN(const auto hash, call.keys.Open<Hash>(call.args[1]));
  KDB_ASSIGN_OR_RETURN(const redis::ArgSpan fields, redis::ParseFields(call.ArgumentsFrom(2)));
  ReplyPerField(call, *hash, fields, [&](uint64_t rank) {
    const std::optional<int64_t> expire_ms = hash->ExpiryAt(rank);
    if (!expire_ms) return kFieldPersistent;
    const int64_t ms = unit.absolute ? call.env.calendar.WallOf(*expire_ms)
                                     : TtlLeft(call.env, hash->slot(), *expire_ms);
    return unit.seconds ? (ms + 999) / 1000 : ms;
  });
  return absl::OkStatus();
}

absl::Status HPersist(Call& call) {
  KDB_ASSIGN_OR_RETURN(const auto hash, call.keys.Open<Hash>(call.args[1]));
  KDB_ASSIGN_OR_RETURN(const redis::ArgSpan fields, redis::ParseFields(call.ArgumentsFrom(2)));
  bool changed = false;
  ReplyPerField(call, *hash, fields, [&](uint64_t rank) {
    if (!hash->ExpiryAt(rank)) return kFieldPersistent;
    hash->SetExpiryAt(rank, std::nullopt);
    changed = true;
    return kFieldChanged;
  });
  if (changed) call.keys.Save(*hash, "hpersist");
  return absl::OkStatus();
}

absl::Status HExpire(Call& call) { return ExpireFields(call, {.seconds = true}); }
absl::Status HPExpire(Call& call) { return ExpireFields(call, {}); }
absl::Status HExpireAt(Call& call) {
  return ExpireFields(call, {.seconds = true, .absolute = true});
}
absl::Status HPExpireAt(Call& call) { return ExpireFields(call, {.absolute = true}); }
absl::Status HTtl(Call& call) { return ReplyFieldTimes(call, {.seconds = true}); }
absl::Status HPTtl(Call& call) { return ReplyFieldTimes(call, {}); }
absl::Status HExpireTime(Call& call) {
  return ReplyFieldTimes(call, {.seconds = true, .absolute = true});
}
absl::Status HPExpireTime(Call& call) { return ReplyFieldTimes(call, {.absolute = true}); }

constexpr ExecutorRow kHashExpireRows[] = {
    {"hexpire", HExpire},           {"hexpireat", HExpireAt}, {"hexpiretime", HExpireTime},
    {"hpersist", HPersist},         {"hpexpire", HPExpire},   {"hpexpireat", HPExpireAt},
    {"hpexpiretime", HPExpireTime}, {"hpttl", HPTtl},         {"httl", HTtl},
};

}  // namespace

std::span<const ExecutorRow> HashExpireExecutors() { return kHashExpireRows; }

}  // namespace kdb::exec
