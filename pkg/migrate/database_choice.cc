#include "pkg/migrate/database_choice.h"

#include <fmt/format.h>

#include <algorithm>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"

namespace kdb::migrate {

absl::StatusOr<DatabaseChoice> DatabaseChoice::Parse(std::span<const std::string> words,
                                                     uint64_t sources) {
  DatabaseChoice choice;
  for (const std::string& word : words) {
    const auto refuse = [&word](const std::string& why) {
      return absl::InvalidArgumentError(fmt::format("--db {}: {}", absl::CHexEscape(word), why));
    };
    const size_t equals = word.find('=');
    uint64_t source = 0;
    uint64_t target = 0;
    if (!absl::SimpleAtoi(word.substr(0, equals), &source) ||
        !absl::SimpleAtoi(equals == word.npos ? word : word.substr(equals + 1), &target)) {
      return refuse("give a number such as 3, or 3=5 to put the keys of database 3 into 5");
    }
    if (source >= sources || target >= kDatabases) {
      return refuse(fmt::format("a cluster has the databases 0 to {}", kDatabases - 1));
    }
    if (!choice.takes_all() && choice.IsTarget(target)) {
      return refuse(fmt::format("database {} already gets other keys", target));
    }
    if (!choice.targets_.emplace(source, target).second) {
      return refuse(fmt::format("database {} is chosen twice", source));
    }
  }
  return choice;
}

DatabaseChoice DatabaseChoice::Spelled() const {
  DatabaseChoice choice = *this;
  for (uint64_t each = 0; takes_all() && each < kDatabases; ++each) choice.targets_[each] = each;
  return choice;
}

std::optional<uint64_t> DatabaseChoice::TargetOf(uint64_t source) const {
  if (takes_all()) return source;
  const auto found = targets_.find(source);
  if (found == targets_.end()) return std::nullopt;
  return found->second;
}

bool DatabaseChoice::IsTarget(uint64_t database) const {
  return takes_all() || std::ranges::any_of(targets_, [database](const auto& pair) {
           return pair.second == database;
         });
}

}  // namespace kdb::migrate
