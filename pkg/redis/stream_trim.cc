#include "pkg/redis/stream_trim.h"

#include "pkg/base/status.h"

namespace kdb::redis {
namespace {

// Returns false if the next argument is not a trimming option.
absl::StatusOr<bool> TakeTrimOption(Arguments& args, uint32_t level, StreamTrim& trim) {
  if (args.done()) return false;
  if (level >= kHoldLevel && !trim.refs) {
    trim.refs = ParseStreamRefs(args.rest().front());
    if (trim.refs) {
      args.Next();
      return true;
    }
  }
  if (args.Option("LIMIT", 1)) {
    KDB_ASSIGN_OR_RETURN(const int64_t limit, args.Integer());
    if (limit < 0) return ClientError("ERR The LIMIT argument must be >= 0.");
    trim.limit = limit;
    return true;
  }
  const bool by_length = args.Option("MAXLEN", 1);
  if (!by_length && !args.Option("MINID", 1)) return false;
  if (trim.wanted()) {
    return ClientError(
        "ERR syntax error, MAXLEN and MINID options at the same time are not compatible");
  }
  trim.approximate = args.Option("~", 1);
  trim.ignores_limit = !trim.approximate && args.Option("=", 1) && level >= kHoldLevel;
  if (!by_length) {
    KDB_ASSIGN_OR_RETURN(trim.min_id, ParseStreamId(args.Next()));
    return true;
  }
  KDB_ASSIGN_OR_RETURN(const int64_t length, args.Integer());
  if (length < 0) return ClientError("ERR The MAXLEN argument must be >= 0.");
  trim.max_length = length;
  return true;
}

}  // namespace

std::optional<StreamRefs> ParseStreamRefs(std::string_view word) {
  if (EqualsIgnoreCase(word, "KEEPREF")) return StreamRefs::kKeep;
  if (EqualsIgnoreCase(word, "DELREF")) return StreamRefs::kDelete;
  if (EqualsIgnoreCase(word, "ACKED")) return StreamRefs::kAcked;
  return std::nullopt;
}

absl::StatusOr<StreamTrim> TakeTrimOptions(Arguments& args, uint32_t level, bool* creates) {
  StreamTrim trim;
  for (bool is_option = true; is_option;) {
    while (creates != nullptr && args.Option("NOMKSTREAM")) *creates = false;
    KDB_ASSIGN_OR_RETURN(is_option, TakeTrimOption(args, level, trim));
  }
  return trim;
}

absl::Status CheckTrim(const StreamTrim& trim, bool required) {
  if (trim.limit.value_or(0) != 0 && !trim.wanted()) {
    return ClientError(
        "ERR syntax error, LIMIT cannot be used without specifying a trimming strategy");
  }
  if (required && !trim.wanted()) {
    return ClientError("ERR syntax error, XTRIM must be called with a trimming strategy");
  }
  if (trim.limit && !trim.approximate && !trim.ignores_limit) {
    return ClientError("ERR syntax error, LIMIT cannot be used without the special ~ option");
  }
  return absl::OkStatus();
}

absl::StatusOr<StreamDeletion> ParseStreamDeletion(Arguments args) {
  std::optional<StreamRefs> refs;
  ArgSpan ids;
  while (!args.done()) {
    if (!args.Option("IDS", 1)) {
      if (refs) return SyntaxError();
      refs = ParseStreamRefs(args.Next());
      if (!refs) return SyntaxError();
      continue;
    }
    KDB_ASSIGN_OR_RETURN(const uint64_t count,
                         args.AtLeast(1, "ERR Number of IDs must be a positive integer"));
    if (count > args.rest().size()) {
      return ClientError("ERR The `numids` parameter must match the number of arguments");
    }
    ids = args.Take(count);
  }
  if (ids.empty()) return SyntaxError();
  return StreamDeletion{ids, refs.value_or(StreamRefs::kKeep)};
}

}  // namespace kdb::redis
