#include "pkg/redis/replay.h"
#include "pkg/redis/sort_options.h"
#include "pkg/redis/table/rows.h"

namespace kdb::redis {
namespace {

constexpr std::string_view kSortAdvice = "sort a smaller key, or keep the elements in a sorted set";

constexpr Family kSorting{.group = "generic",
                          .categories = acl::kSet | acl::kSortedSet | acl::kList | acl::kDangerous,
                          .event_class = kListEvents,
                          .traits = kDerivesKeys};
constexpr KeySpec kSortPatternKeys =
    UnknownKeys(kRO | kAccess, "BY and GET make the names of keys from the elements");

void FindSortStore(std::span<const std::string_view> args, std::vector<int>* positions) {
  const absl::StatusOr<SortOptions> options = ParseSort(args, /*may_store=*/true);
  if (options.ok() && options->store_at != 0)
    positions->push_back(static_cast<int>(options->store_at));
}

constexpr Command kSortCommands[] = {
    kSorting
        .Write("sort", -2, Key(1, kRO | kAccess), kSortPatternKeys,
               UnknownKeys(kOW | kUpdate, "STORE may be anywhere among the options"))
        .Level(kStreamLevel)
        .Grows()
        .FindsKeys(FindSortStore)
        .Is(kNeedsSavepoint | kPushes)
        .Advice(kSortAdvice)
        .Inexact(IsInexactSort)
        .Doc("1.0.0",
             "key [BY pattern] [LIMIT offset count] [GET pattern [GET pattern ...]] [ASC | DESC] "
             "[ALPHA] [STORE destination]",
             "Sorts a list, set or sorted set, and returns or stores the result",
             "O(N log N) for N elements"),
    kSorting.Read("sort_ro", -2, Key(1, kRO | kAccess), kSortPatternKeys)
        .Level(kStreamLevel)
        .Flags(kMovableKeys)
        .Advice(kSortAdvice)
        .Doc("7.0.0",
             "key [BY pattern] [LIMIT offset count] [GET pattern [GET pattern ...]] [ASC | DESC] "
             "[ALPHA]",
             "Sorts a list, set or sorted set, and returns the result",
             "O(N log N) for N elements"),
};

}  // namespace

Subcommands SortCommands() { return kSortCommands; }

}  // namespace kdb::redis
