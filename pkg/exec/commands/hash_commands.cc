// The commands of hashes.
#include <cmath>

#include "pkg/exec/commands/dictionary_commands.h"

namespace kdb::exec {
namespace {

// Returns how many fields are new.
absl::StatusOr<int64_t> SetFields(Call& call) {
  if (call.args.size() % 2 != 0) return redis::WrongArgumentCount(call.command.name);
  KDB_ASSIGN_OR_RETURN(const auto hash, call.keys.Open<Hash>(call.args[1]));
  int64_t added = 0;
  for (size_t i = 2; i < call.args.size(); i += 2) {
    added += hash->Set(call.args[i], call.args[i + 1]) ? 1 : 0;
  }
  call.keys.Save(*hash, "hset");
  return added;
}

absl::Status HSet(Call& call) {
  KDB_ASSIGN_OR_RETURN(const int64_t added, SetFields(call));
  return call.ReplyInteger(added);
}

absl::Status HMSet(Call& call) {
  KDB_RETURN_IF_ERROR(SetFields(call).status());
  return call.ReplyOk();
}

absl::Status HSetNx(Call& call) {
  KDB_ASSIGN_OR_RETURN(const auto hash, call.keys.Open<Hash>(call.args[1]));
  if (hash->Find(call.args[2])) return call.ReplyInteger(0);
  hash->Set(call.args[2], call.args[3]);
  call.keys.Save(*hash, "hset");
  return call.ReplyInteger(1);
}

absl::Status HDel(Call& call) {
  KDB_ASSIGN_OR_RETURN(const auto hash, call.keys.Open<Hash>(call.args[1]));
  return RemoveMembers(call, *hash, "hdel");
}

absl::Status HIncrBy(Call& call) {
  KDB_ASSIGN_OR_RETURN(const int64_t delta, redis::IntegerArgument(call.args[3]));
  KDB_ASSIGN_OR_RETURN(const auto hash, call.keys.Open<Hash>(call.args[1]));
  const std::optional<int64_t> value = redis::ParseInteger(hash->Get(call.args[2]).value_or("0"));
  if (!value) return ClientError("ERR hash value is not an integer");
  int64_t sum = 0;
  if (__builtin_add_overflow(*value, delta, &sum)) {
    return ClientError("ERR increment or decrement would overflow");
  }
  hash->SetKeepingExpiry(call.args[2], std::to_string(sum));
  call.keys.Save(*hash, "hincrby");
  return call.ReplyInteger(sum);
}

absl::Status HIncrByFloat(Call& call) {
  KDB_ASSIGN_OR_RETURN(const long double delta, redis::FloatArgument(call.args[3]));
  if (!std::isfinite(delta)) return ClientError("ERR value is NaN or Infinity");
  KDB_ASSIGN_OR_RETURN(const auto hash, call.keys.Open<Hash>(call.args[1]));
  const auto value = redis::ParseLongDouble(hash->Get(call.args[2]).value_or("0"));
  if (!value) return ClientError("ERR hash value is not a float");
  if (!std::isfinite(*value + delta))
    return ClientError("ERR increment would produce NaN or Infinity");
  const std::string sum = redis::FormatLongDouble(*value + delta);
  hash->SetKeepingExpiry(call.args[2], sum);
  call.keys.Save(*hash, "hincrbyfloat");
  call.reply.Bulk(sum);
  return absl::OkStatus();
}

absl::Status ReplyValues(Call& call, bool as_array) {
  KDB_ASSIGN_OR_RETURN(const auto hash, call.keys.Open<Hash>(call.args[1]));
  if (as_array) call.reply.Array(call.args.size() - 2);
  for (const std::string_view field : call.args.subspan(2)) {
    const std::optional<std::string_view> value = hash->Get(field);
    value ? call.Element(*value) : call.reply.Null();
  }
  return absl::OkStatus();
}

absl::Status HGet(Call& call) { return ReplyValues(call, /*as_array=*/false); }
absl::Status HMGet(Call& call) { return ReplyValues(call, /*as_array=*/true); }

absl::Status HExists(Call& call) {
  KDB_ASSIGN_OR_RETURN(const auto hash, call.keys.Open<Hash>(call.args[1]));
  return call.ReplyInteger(hash->Find(call.args[2]) ? 1 : 0);
}

absl::Status HStrLen(Call& call) {
  KDB_ASSIGN_OR_RETURN(const auto hash, call.keys.Open<Hash>(call.args[1]));
  return call.ReplyCount(hash->Get(call.args[2]).value_or("").size());
}

absl::Status HLen(Call& call) {
  KDB_ASSIGN_OR_RETURN(const auto hash, call.keys.Open<Hash>(call.args[1]));
  return call.ReplyCount(hash->size());
}

absl::Status ReplyAll(Call& call, bool fields, bool values) {
  KDB_ASSIGN_OR_RETURN(const auto hash, call.keys.Open<Hash>(call.args[1]));
  const bool pairs = fields && values;
  call.Expect(hash->size() * (pairs ? 2 : 1));
  pairs ? call.reply.Map(hash->size()) : call.reply.Array(hash->size());
  hash->ForEach([&](uint64_t rank) {
    if (fields) call.Element(hash->MemberAt(rank));
    if (values) call.Element(hash->ValueAt(rank));
  });
  return absl::OkStatus();
}

absl::Status HGetAll(Call& call) { return ReplyAll(call, /*fields=*/true, /*values=*/true); }
absl::Status HKeys(Call& call) { return ReplyAll(call, /*fields=*/true, /*values=*/false); }
absl::Status HVals(Call& call) { return ReplyAll(call, /*fields=*/false, /*values=*/true); }

absl::Status HRandField(Call& call) {
  KDB_ASSIGN_OR_RETURN(const RandomDraw draw, ParseRandomDraw(call, "WITHVALUES"));
  KDB_ASSIGN_OR_RETURN(const auto hash, call.keys.Open<Hash>(call.args[1]));
  return ReplyRandom(call, *hash, draw, [&](uint64_t rank) { call.Element(hash->ValueAt(rank)); });
}

absl::Status HScan(Call& call) {
  KDB_ASSIGN_OR_RETURN(const uint64_t cursor, ParseCursor(call));
  KDB_ASSIGN_OR_RETURN(const auto hash, call.keys.Open<Hash>(call.args[1]));
  return ReplyScan(call, *hash, cursor, ScanValues::kUnlessRefused,
                   [&](uint64_t rank) { call.Element(hash->ValueAt(rank)); });
}

constexpr ExecutorRow kHashRows[] = {
    {"hdel", HDel},
    {"hexists", HExists},
    {"hget", HGet},
    {"hgetall", HGetAll},
    {"hincrby", HIncrBy},
    {"hincrbyfloat", HIncrByFloat},
    {"hkeys", HKeys},
    {"hlen", HLen},
    {"hmget", HMGet},
    {"hmset", HMSet},
    {"hrandfield", HRandField},
    {"hscan", HScan},
    {"hset", HSet},
    {"hsetnx", HSetNx},
    {"hstrlen", HStrLen},
    {"hvals", HVals},
};

}  // namespace

std::span<const ExecutorRow> HashExecutors() { return kHashRows; }

}  // namespace kdb::exec
