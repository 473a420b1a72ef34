#include "pkg/redis/sort_options.h"

#include "pkg/base/status.h"
#include "pkg/redis/arguments.h"

namespace kdb::redis {
namespace {

SortPattern ParseSortPattern(std::string_view text) {
  if (text == "#") return {SortPattern::Kind::kElement};
  const size_t star = text.find('*');
  if (star == text.npos) return {};
  SortPattern pattern{SortPattern::Kind::kKey, text.substr(0, star), text.substr(star + 1)};
  const size_t arrow = pattern.after.find("->");
  if (arrow != text.npos && arrow + 2 < pattern.after.size()) {
    pattern.field = pattern.after.substr(arrow + 2);
    pattern.after = pattern.after.substr(0, arrow);
  }
  return pattern;
}

}  // namespace

absl::StatusOr<SortOptions> ParseSort(ArgSpan args, bool may_store) {
  SortOptions options;
  for (Arguments rest(args.subspan(2)); !rest.done();) {
    if (rest.Option("ASC")) {
      options.descending = false;
    } else if (rest.Option("DESC")) {
      options.descending = true;
    } else if (rest.Option("ALPHA")) {
      options.alpha = true;
    } else if (rest.Option("LIMIT", 2)) {
      KDB_ASSIGN_OR_RETURN(options.offset, rest.Integer());
      KDB_ASSIGN_OR_RETURN(options.count, rest.Integer());
    } else if (rest.Option("BY", 1)) {
      options.by = ParseSortPattern(rest.Next());
      options.sorts &= options.by.kind == SortPattern::Kind::kKey;
    } else if (rest.Option("GET", 1)) {
      options.gets.push_back(ParseSortPattern(rest.Next()));
    } else if (may_store && rest.Option("STORE", 1)) {
      options.store_at = args.size() - rest.rest().size();
      rest.Next();
    } else {
      return SyntaxError();
    }
  }
  return options;
}

}  // namespace kdb::redis
