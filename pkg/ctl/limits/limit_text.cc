#include "pkg/ctl/limits/limit_text.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "pkg/base/size_text.h"
#include "pkg/base/status.h"
#include "pkg/base/text.h"
#include "pkg/shard/database_limit.h"

namespace kdb::ctl {
namespace {

std::string LimitWord(std::string_view text) {
  return absl::AsciiStrToLower(std::string(Trim(text)));
}

struct PolicyWords {
  std::string_view word;
  std::string_view action;
  bool evicts = true;
  limitspb::Eviction eviction = limitspb::EXPIRING_FIRST;
};
// The index is shard::EvictionRank.
constexpr PolicyWords kPolicies[] = {
    {"refuse", "refuses writes", false},
    {"evict-volatile", "evicts keys with an expiry", true, limitspb::ONLY_EXPIRING},
    {"evict", "evicts"},
    {"evict-any", "evicts any key", true, limitspb::ANY}};

const PolicyWords& PolicyOf(const limitspb::Database& database) {
  return kPolicies[shard::EvictionRank(database)];
}

absl::StatusOr<uint32_t> ParseDatabaseNumber(std::string_view text) {
  const std::string word = LimitWord(text);
  uint32_t number = 0;
  if (absl::SimpleAtoi(word.substr(word.starts_with("db") ? 2 : 0), &number)) return number;
  return absl::InvalidArgumentError("name one database by its number, from 1 to 15");
}

}  // namespace

absl::StatusOr<uint32_t> ParseLimitedDatabase(std::string_view text) {
  KDB_ASSIGN_OR_RETURN(const uint32_t number, ParseDatabaseNumber(text));
  KDB_RETURN_IF_ERROR(shard::CheckLimit(number));
  return number;
}

absl::StatusOr<uint64_t> ParseLimitSize(std::string_view text) {
  if (LimitWord(text) == "none") return 0;
  KDB_ASSIGN_OR_RETURN(const uint64_t bytes, ParseSize(text));
  KDB_RETURN_IF_ERROR(shard::CheckLimit(shard::kLastDatabase, bytes));
  return bytes;
}

absl::StatusOr<limitspb::Change> ParseWhenFull(std::string_view text) {
  std::string word = LimitWord(text);
  if (word == "noeviction") word = "refuse";
  for (const PolicyWords& policy : kPolicies) {
    if (policy.word != word) continue;
    limitspb::Change change;
    change.set_evicts(policy.evicts);
    change.set_eviction(policy.eviction);
    return change;
  }
  return absl::InvalidArgumentError(
      "write refuse, evict-any, evict-volatile or evict. A cache evicts random keys; there is no "
      "LRU "
      "or LFU");
}

absl::StatusOr<limitspb::Change> ParseLimitSetting(const std::string& text) {
  std::vector<std::string> words =
      absl::StrSplit(LimitWord(text), absl::ByAnyChar(" \t:="), absl::SkipEmpty());
  if (words.size() > 2 && ParseSize(words[1] + " " + words[2]).ok()) {  // as in "1.5 GB"
    words[1] += words[2];
    words.erase(words.begin() + 2);
  }
  const bool confirmed = words.size() > 2 && words.back() == "yes";
  if (confirmed) words.pop_back();
  if (words.size() < 2 || words.size() > 3) {
    return absl::InvalidArgumentError(
        "write a database, a size, and a policy, as in: 2 5gb evict-any");
  }
  KDB_ASSIGN_OR_RETURN(const uint32_t number, ParseDatabaseNumber(words[0]));
  KDB_RETURN_IF_ERROR(shard::CheckStandaloneLimit(number));
  KDB_ASSIGN_OR_RETURN(const uint64_t bytes, ParseLimitSize(words[1]));
  KDB_ASSIGN_OR_RETURN(limitspb::Change change,
                       ParseWhenFull(words.size() == 3 ? words[2] : "refuse"));
  change.set_number(number);
  change.set_max_bytes(bytes);
  change.set_evicts(change.evicts() && bytes != 0);
  change.set_confirmed(confirmed);
  return change;
}

std::string DescribeLimit(const limitspb::Database& database) {
  if (database.max_bytes() == 0) return fmt::format("database {}: no limit", database.number());
  return fmt::format("database {}: limit {} ({} bytes), {} when full", database.number(),
                     SizeText(database.max_bytes()), database.max_bytes(),
                     PolicyOf(database).action);
}

std::string DatabasesTable(const std::vector<limitspb::Database>& databases) {
  if (databases.empty()) return "none of the databases 1 to 15 has keys or a limit\n";
  constexpr std::string_view kRow = "{:<8}  {:<5}  {:>10}  {:>11}  {:>11}  {:<14}  {:>10}{}\n";
  std::string text =
      fmt::format(kRow, "database", "group", "keys", "used", "limit", "when full", "evicted", "");
  for (const limitspb::Database& each : databases) {
    const bool limited = each.max_bytes() != 0;
    text += fmt::format(kRow, each.number(), each.gid(), each.keys(), SizeText(each.used_bytes()),
                        limited ? SizeText(each.max_bytes()) : "none",
                        limited ? PolicyOf(each).word : "-", each.evicted_keys(),
                        each.full() ? "  full: writes get -OOM" : "");
  }
  return text;
}

std::string DatabasesJson(const std::vector<limitspb::Database>& databases) {
  nlohmann::json rows = nlohmann::json::array();
  for (const limitspb::Database& each : databases) {
    rows.push_back({{"number", each.number()},
                    {"group", each.gid()},
                    {"keys", each.keys()},
                    {"used_bytes", each.used_bytes()},
                    {"max_bytes", each.max_bytes()},
                    {"when_full", nullptr},
                    {"full", each.full()},
                    {"evicted_keys", each.evicted_keys()}});
    if (each.max_bytes() != 0) rows.back()["when_full"] = PolicyOf(each).word;
  }
  return nlohmann::json{{"databases", rows}}.dump(2) + "\n";
}

}  // namespace kdb::ctl
