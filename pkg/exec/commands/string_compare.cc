// LCS.
#include <algorithm>
#include <string>
#include <vector>

#include "pkg/exec/budget.h"
#include "pkg/exec/call.h"
#include "pkg/redis/parse.h"

namespace kdb::exec {
namespace {

struct LcsOptions {
  bool length = false;
  bool indexes = false;
  bool with_match_length = false;
  int64_t min_match_length = 0;
};

absl::StatusOr<LcsOptions> ParseLcsOptions(redis::ArgSpan args) {
  LcsOptions options;
  for (size_t i = 0; i < args.size(); ++i) {
    if (redis::EqualsIgnoreCase(args[i], "LEN")) {
      options.length = true;
    } else if (redis::EqualsIgnoreCase(args[i], "IDX")) {
      options.indexes = true;
    } else if (redis::EqualsIgnoreCase(args[i], "WITHMATCHLEN")) {
      options.with_match_length = true;
    } else if (redis::EqualsIgnoreCase(args[i], "MINMATCHLEN") && i + 1 < args.size()) {
      KDB_ASSIGN_OR_RETURN(options.min_match_length, redis::IntegerArgument(args[++i]));
    } else {
      return redis::SyntaxError();
    }
  }
  if (options.length && options.indexes) {
    return ClientError("ERR If you want both the length and indexes, please just use IDX.");
  }
  return options;
}

// A piece that both strings have: where it begins in each.
struct Match {
  size_t a;
  size_t b;
  size_t length;
};

// The longest common subsequence, by the table of its lengths for all pairs of prefixes.
class Lcs {
 public:
  // What the table takes for strings of these sizes.
  static uint64_t TableBytes(size_t a, size_t b) {
    return (uint64_t{a} + 1) * (uint64_t{b} + 1) * sizeof(uint32_t);
  }

  Lcs(std::string_view a, std::string_view b)
      : columns_(b.size() + 1), table_((a.size() + 1) * columns_) {
    for (size_t i = 1; i <= a.size(); ++i) {
      for (size_t j = 1; j <= b.size(); ++j) {
        At(i, j) =
            a[i - 1] == b[j - 1] ? At(i - 1, j - 1) + 1 : std::max(At(i - 1, j), At(i, j - 1));
      }
    }
    length_ = At(a.size(), b.size());
    Trace(a, b);
  }

  size_t length() const { return length_; }
  // From the last to the first.
  const std::vector<Match>& matches() const { return matches_; }

 private:
  uint32_t& At(size_t i, size_t j) { return table_[i * columns_ + j]; }

  // Of several longest ones, Redis's.
  void Trace(std::string_view a, std::string_view b) {
    for (size_t i = a.size(), j = b.size(); i > 0 && j > 0;) {
      if (a[i - 1] == b[j - 1]) {
        Add(--i, --j);
      } else if (At(i - 1, j) > At(i, j - 1)) {
        --i;
      } else {
        --j;
      }
    }
  }

  void Add(size_t i, size_t j) {
    const bool joins =
        !matches_.empty() && matches_.back().a == i + 1 && matches_.back().b == j + 1;
    if (!joins) return matches_.push_back({i, j, 1});
    matches_.back() = {i, j, matches_.back().length + 1};
  }

  size_t columns_;
  std::vector<uint32_t> table_;
  size_t length_ = 0;
  std::vector<Match> matches_;
};

void ReplyMatchRange(Call& call, size_t begin, size_t length) {
  call.reply.Array(2);
  call.reply.Integer(static_cast<int64_t>(begin));
  call.reply.Integer(static_cast<int64_t>(begin + length - 1));
}

void ReplyMatches(Call& call, const Lcs& lcs, const LcsOptions& options) {
  std::vector<Match> matches = lcs.matches();
  std::erase_if(matches, [&](const Match& match) {
    return static_cast<int64_t>(match.length) < options.min_match_length;
  });
  call.reply.Map(2);
  call.reply.Bulk("matches");
  call.reply.Array(matches.size());
  for (const Match& match : matches) {
    call.reply.Array(options.with_match_length ? 3 : 2);
    ReplyMatchRange(call, match.a, match.length);
    ReplyMatchRange(call, match.b, match.length);
    if (options.with_match_length) call.reply.Integer(static_cast<int64_t>(match.length));
  }
  call.reply.Bulk("len");
  call.reply.Integer(static_cast<int64_t>(lcs.length()));
}

std::string Subsequence(std::string_view a, const Lcs& lcs) {
  std::string text;
  text.reserve(lcs.length());
  // NOLINTNEXTLINE(modernize-loop-convert): clang 14 cannot compile libstdc++'s reverse_view
  for (auto match = lcs.matches().rbegin(); match != lcs.matches().rend(); ++match) {
    text.append(a.substr(match->a, match->length));
  }
  return text;
}

absl::Status LongestCommonSubsequence(Call& call) {
  const absl::StatusOr<LcsOptions> parsed = ParseLcsOptions(call.args.subspan(3));
  // Redis judges the types first. Levels without other types do not pay for reading the keys.
  if (!parsed.ok() && call.env.level < kCollectionLevel) return parsed.status();
  Entry first, second;
  KDB_RETURN_IF_ERROR(call.keys.Find(call.args[1], &first));
  KDB_RETURN_IF_ERROR(call.keys.Find(call.args[2], &second));
  if ((first.found() && !first.is_string()) || (second.found() && !second.is_string())) {
    return ReplyError(call, "ERR The specified keys must contain string values");
  }
  KDB_RETURN_IF_ERROR(parsed.status());
  const LcsOptions& options = *parsed;
  // The limit of Redis, which bounds the time too.
  if (Lcs::TableBytes(first.length(), second.length()) > call.env.limits.max_value_bytes) {
    return ReplyError(call,
                      "ERR Insufficient memory, transient memory for LCS exceeds "
                      "proto-max-bulk-len");
  }
  KDB_ASSIGN_OR_RETURN(const std::string_view a, call.keys.Value(first));
  KDB_ASSIGN_OR_RETURN(const std::string_view b, call.keys.Value(second));
  Spend(call.env, static_cast<int64_t>(a.size() * b.size()));
  const Lcs lcs(a, b);
  if (options.indexes) {
    ReplyMatches(call, lcs, options);
  } else if (options.length) {
    call.reply.Integer(static_cast<int64_t>(lcs.length()));
  } else {
    call.reply.Bulk(Subsequence(a, lcs));
  }
  return absl::OkStatus();
}

constexpr ExecutorRow kStringCompareRows[] = {{"lcs", LongestCommonSubsequence}};

}  // namespace

std::span<const ExecutorRow> StringCompareExecutors() { return kStringCompareRows; }

}  // namespace kdb::exec
