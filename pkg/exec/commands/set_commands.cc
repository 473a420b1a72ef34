// The commands of sets, except those that combine several (set_algebra.cc).
#include <algorithm>
#include <functional>

#include "pkg/exec/commands/dictionary_commands.h"

namespace kdb::exec {
namespace {

void NoValue(uint64_t /*rank*/) {}

absl::Status SAdd(Call& call) {
  KDB_ASSIGN_OR_RETURN(const auto set, call.keys.Open<Set>(call.args[1]));
  int64_t added = 0;
  for (const std::string_view member : call.args.subspan(2)) added += set->Add(member) ? 1 : 0;
  if (added > 0) call.keys.Save(*set, "sadd");
  return call.ReplyInteger(added);
}

absl::Status SRem(Call& call) {
  KDB_ASSIGN_OR_RETURN(const auto set, call.keys.Open<Set>(call.args[1]));
  return RemoveMembers(call, *set, "srem");
}

absl::Status SCard(Call& call) {
  KDB_ASSIGN_OR_RETURN(const auto set, call.keys.Open<Set>(call.args[1]));
  return call.ReplyCount(set->size());
}

template <bool kAsArray>
absl::Status IsMember(Call& call) {
  KDB_ASSIGN_OR_RETURN(const auto set, call.keys.Open<Set>(call.args[1]));
  if (kAsArray) call.reply.Array(call.args.size() - 2);
  for (const std::string_view member : call.args.subspan(2)) {
    call.reply.Integer(set->Find(member) ? 1 : 0);
  }
  return absl::OkStatus();
}

void ReplyMembers(Call& call, Set& set) {
  call.Expect(set.size());
  call.reply.Set(set.size());
  set.ForEach([&](uint64_t rank) { call.Element(set.MemberAt(rank)); });
}

absl::Status SMembers(Call& call) {
  KDB_ASSIGN_OR_RETURN(const auto set, call.keys.Open<Set>(call.args[1]));
  ReplyMembers(call, *set);
  return absl::OkStatus();
}

absl::Status SPop(Call& call) {
  if (call.args.size() > 3) return redis::SyntaxError();
  const bool counted = call.args.size() == 3;
  KDB_ASSIGN_OR_RETURN(const uint64_t count, counted ? call.ArgumentsFrom(2).Count() : 1);
  KDB_ASSIGN_OR_RETURN(const auto set, call.keys.Open<Set>(call.args[1]));
  if (!counted && set->empty()) return call.ReplyNull();
  if (counted && count >= set->size()) {
    ReplyMembers(call, *set);
    set->Clear();
  } else {
    std::vector<uint64_t> ranks = RandomRanks(call, set->size(), count);
    if (counted) call.reply.Set(count);
    for (const uint64_t rank : ranks) call.Element(set->MemberAt(rank));
    std::ranges::sort(ranks, std::greater());  // a removal changes the ranks above it
    for (const uint64_t rank : ranks) set->RemoveAt(rank);
  }
  if (count > 0) call.keys.Save(*set, "spop");
  return absl::OkStatus();
}

absl::Status SRandMember(Call& call) {
  KDB_ASSIGN_OR_RETURN(const RandomDraw draw, ParseRandomDraw(call));
  KDB_ASSIGN_OR_RETURN(const auto set, call.keys.Open<Set>(call.args[1]));
  return ReplyRandom(call, *set, draw, NoValue);
}

absl::Status SMove(Call& call) {
  const std::string_view member = call.args[3];
  KDB_ASSIGN_OR_RETURN(const auto source, call.keys.Open<Set>(call.args[1]));
  if (source->empty()) return call.ReplyInteger(0);
  if (call.args[1] == call.args[2]) return call.ReplyInteger(source->Find(member) ? 1 : 0);
  KDB_ASSIGN_OR_RETURN(const auto target, call.keys.Open<Set>(call.args[2]));
  if (!source->Remove(member)) return call.ReplyInteger(0);
  const bool added = target->Add(member);
  call.keys.Save(*source, "srem");
  if (added) call.keys.Save(*target, "sadd");
  return call.ReplyInteger(1);
}

absl::Status SScan(Call& call) {
  KDB_ASSIGN_OR_RETURN(const uint64_t cursor, ParseCursor(call));
  KDB_ASSIGN_OR_RETURN(const auto set, call.keys.Open<Set>(call.args[1]));
  return ReplyScan(call, *set, cursor, ScanValues::kNever, NoValue);
}

constexpr ExecutorRow kSetRows[] = {
    {"sadd", SAdd},
    {"scard", SCard},
    {"sismember", IsMember<false>},
    {"smembers", SMembers},
    {"smismember", IsMember<true>},
    {"smove", SMove},
    {"spop", SPop},
    {"srandmember", SRandMember},
    {"srem", SRem},
    {"sscan", SScan},
};

}  // namespace

std::span<const ExecutorRow> SetExecutors() { return kSetRows; }

}  // namespace kdb::exec
