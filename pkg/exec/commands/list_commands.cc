// The commands of lists, except those that pop (list_pops.cc).
#include <algorithm>

#include "pkg/exec/call.h"
#include "pkg/exec/types/collection.h"

namespace kdb::exec {
namespace {

template <bool kHead, bool kCreates>
absl::Status Push(Call& call) {
  KDB_ASSIGN_OR_RETURN(const auto list, call.keys.Open<List>(call.args[1]));
  if (!kCreates && list->empty()) return call.ReplyInteger(0);
  for (const std::string_view element : call.args.subspan(2)) list->Push(kHead, element);
  call.keys.Save(*list, kHead ? "lpush" : "rpush");
  return call.ReplyCount(list->size());
}

absl::Status LLen(Call& call) {
  KDB_ASSIGN_OR_RETURN(const auto list, call.keys.Open<List>(call.args[1]));
  return call.ReplyCount(list->size());
}

// Returns nullopt if the list has no such element.
absl::StatusOr<std::optional<uint64_t>> ParseIndex(std::string_view text, const List& list) {
  KDB_ASSIGN_OR_RETURN(int64_t index, redis::IntegerArgument(text));
  if (index < 0) index += static_cast<int64_t>(list.size());
  if (index < 0 || static_cast<uint64_t>(index) >= list.size()) return std::nullopt;
  return static_cast<uint64_t>(index);
}

absl::Status LIndex(Call& call) {
  KDB_ASSIGN_OR_RETURN(const auto list, call.keys.Open<List>(call.args[1]));
  if (list->empty()) return call.ReplyNull();
  KDB_ASSIGN_OR_RETURN(const auto index, ParseIndex(call.args[2], *list));
  index ? call.Element(list->At(*index)) : call.reply.Null();
  return absl::OkStatus();
}

absl::Status LSet(Call& call) {
  KDB_ASSIGN_OR_RETURN(const auto list, call.keys.Open<List>(call.args[1]));
  if (list->empty()) return ClientError("ERR no such key");
  KDB_ASSIGN_OR_RETURN(const auto index, ParseIndex(call.args[2], *list));
  if (!index) return ClientError("ERR index out of range");
  list->Set(*index, call.args[3]);
  call.keys.Save(*list, "lset");
  return call.ReplyOk();
}

absl::Status LRange(Call& call) {
  KDB_ASSIGN_OR_RETURN(const int64_t start, redis::IntegerArgument(call.args[2]));
  KDB_ASSIGN_OR_RETURN(const int64_t stop, redis::IntegerArgument(call.args[3]));
  KDB_ASSIGN_OR_RETURN(const auto list, call.keys.Open<List>(call.args[1]));
  const Ranks ranks = RanksOf(start, stop, list->size());
  call.Expect(ranks.size());
  call.reply.Array(ranks.size());
  for (uint64_t i = ranks.first; i < ranks.last; ++i) call.Element(list->At(i));
  return absl::OkStatus();
}

absl::Status LTrim(Call& call) {
  KDB_ASSIGN_OR_RETURN(const int64_t start, redis::IntegerArgument(call.args[2]));
  KDB_ASSIGN_OR_RETURN(const int64_t stop, redis::IntegerArgument(call.args[3]));
  KDB_ASSIGN_OR_RETURN(const auto list, call.keys.Open<List>(call.args[1]));
  const Ranks kept = RanksOf(start, stop, list->size());
  list->Erase({kept.last, list->size()});
  list->Erase({0, kept.first});
  call.keys.Save(*list, "ltrim");
  return call.ReplyOk();
}

absl::Status LInsert(Call& call) {
  KDB_ASSIGN_OR_RETURN(const bool after, call.ArgumentsFrom(2).Either("AFTER", "BEFORE"));
  KDB_ASSIGN_OR_RETURN(const auto list, call.keys.Open<List>(call.args[1]));
  if (list->empty()) return call.ReplyInteger(0);
  for (uint64_t i = 0; i < list->size(); ++i) {
    if (list->At(i) != call.args[3]) continue;
    list->Insert(after ? i + 1 : i, call.args[4]);
    call.keys.Save(*list, "linsert");
    return call.ReplyCount(list->size());
  }
  return call.ReplyInteger(-1);
}

absl::Status LRem(Call& call) {
  KDB_ASSIGN_OR_RETURN(const int64_t count, call.ArgumentsFrom(2).SignedCount());
  KDB_ASSIGN_OR_RETURN(const auto list, call.keys.Open<List>(call.args[1]));
  const int64_t most = count == 0 ? INT64_MAX : std::abs(count);
  int64_t removed = 0;
  for (uint64_t passed = 0; passed < list->size() && removed < most;) {
    const uint64_t index = count < 0 ? list->size() - 1 - passed : passed;
    if (list->At(index) == call.args[3]) {
      list->Erase({index, index + 1});
      ++removed;
    } else {
      ++passed;
    }
  }
  if (removed > 0) call.keys.Save(*list, "lrem");
  return call.ReplyInteger(removed);
}

struct Search {
  int64_t rank = 1;               // of the first match that counts; negative: from the tail
  std::optional<uint64_t> count;  // 0: all
  uint64_t max_length = 0;        // 0: all
};

absl::StatusOr<Search> ParseSearch(redis::Arguments args) {
  Search search;
  while (!args.done()) {
    if (args.Option("RANK", 1)) {
      KDB_ASSIGN_OR_RETURN(search.rank, args.SignedCount());
      if (search.rank != 0) continue;
      return ClientError(
          "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or "
          "use negative to start from the end of the list");
    }
    if (args.Option("COUNT", 1)) {
      KDB_ASSIGN_OR_RETURN(search.count, args.AtLeast(0, "ERR COUNT can't be negative"));
    } else if (args.Option("MAXLEN", 1)) {
      KDB_ASSIGN_OR_RETURN(search.max_length, args.AtLeast(0, "ERR MAXLEN can't be negative"));
    } else {
      return redis::SyntaxError();
    }
  }
  return search;
}

absl::Status LPos(Call& call) {
  KDB_ASSIGN_OR_RETURN(const Search search, ParseSearch(call.ArgumentsFrom(3)));
  KDB_ASSIGN_OR_RETURN(const auto list, call.keys.Open<List>(call.args[1]));
  const uint64_t size = list->size();
  const uint64_t length = search.max_length == 0 ? size : std::min(size, search.max_length);
  const uint64_t wanted = search.count == 0 ? size : search.count.value_or(1);
  int64_t to_skip = std::abs(search.rank) - 1;
  uint64_t found = 0;
  for (uint64_t i = 0; i < length && found < wanted; ++i) {
    const uint64_t index = search.rank < 0 ? size - 1 - i : i;
    if (list->At(index) != call.args[2] || to_skip-- > 0) continue;
    if (!ReplyFits(call, 0)) return ReplyTooLarge(call, "use COUNT or MAXLEN");
    call.reply.Integer(static_cast<int64_t>(index));
    ++found;
  }
  if (search.count) call.reply.InsertArray(call.reply_begin, found);
  return search.count || found > 0 ? absl::OkStatus() : call.ReplyNull();
}

constexpr ExecutorRow kListRows[] = {
    {"lindex", LIndex},
    {"linsert", LInsert},
    {"llen", LLen},
    {"lpos", LPos},
    {"lpush", Push<true, true>},
    {"lpushx", Push<true, false>},
    {"lrange", LRange},
    {"lrem", LRem},
    {"lset", LSet},
    {"ltrim", LTrim},
    {"rpush", Push<false, true>},
    {"rpushx", Push<false, false>},
};

}  // namespace

std::span<const ExecutorRow> ListExecutors() { return kListRows; }

}  // namespace kdb::exec
