#include "pkg/exec/compare/collection_generator_test.h"

#include <algorithm>

#include "pkg/redis/command.h"
#include "pkg/redis/words.h"

namespace kdb::exec {

bool Makes(Forms forms, std::string_view name) {
  return std::ranges::any_of(forms, [name](std::string_view form) {
    return redis::Words(kdb::testing::MainStep(form))[0] == name;
  });
}

std::vector<std::string> CollectionGenerator::Next() {
  const std::string_view form = kdb::testing::MainStep(forms_[random_.Uniform(forms_.size())]);
  std::vector<std::string> args = Expand(form);
  // A spoiled command must not give a score to $X, nor let a scan take several calls.
  // The errors of strings and bitmaps follow Redis 7.0.
  const bool fragile = form.starts_with("zadd $X") || args[0].ends_with("scan") ||
                       redis::FindCommand(args[0])->event_class == redis::kStringEvents;
  if (!spoils_ || args.size() < 2 || fragile || !random_.OneIn(12)) return args;
  const auto at = args.begin() + 1 + static_cast<ptrdiff_t>(random_.Uniform(args.size() - 1));
  if (random_.OneIn(3)) {
    args.erase(at);
  } else if (random_.OneIn(2)) {
    std::string spoiled(Pick("bad|0|-1|"));
    // Redis trims whole nodes, so its reply to "~ 0 LIMIT n" depends on their sizes.
    const bool trims_by_nodes =
        at[-1] == "~" && spoiled == "0" && std::find(at, args.end(), "limit") != args.end();
    if (!trims_by_nodes) *at = std::move(spoiled);
  } else {
    args.push_back(Pick("bad|1|withscores|limit|count|rev"));
  }
  return args;
}

}  // namespace kdb::exec
