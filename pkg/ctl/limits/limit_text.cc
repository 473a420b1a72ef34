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

const char* WhenFullWord(const limitspb::Database& database) {
  return database.evicts() ? "evict" : "refuse";
}

}  // namespace

absl::StatusOr<uint32_t> ParseLimitedDatabase(std::string_view text) {
  const std::string word = LimitWord(text);
  uint32_t number = 0;
  if (!absl::SimpleAtoi(word.substr(word.starts_with("db") ? 2 : 0), &number)) {
    return absl::InvalidArgumentError("name one database by its number, from 1 to 15");
  }
  KDB_RETURN_IF_ERROR(shard::CheckLimit(number));
  return number;
}

absl::StatusOr<uint64_t> ParseLimitSize(std::string_view text) {
  if (LimitWord(text) == "none") return 0;
  KDB_ASSIGN_OR_RETURN(const uint64_t bytes, ParseSize(text));
  KDB_RETURN_IF_ERROR(shard::CheckLimit(shard::kLastDatabase, bytes));
  return bytes;
}

absl::StatusOr<bool> ParseWhenFull(std::string_view text) {
  const std::string word = LimitWord(text);
  if (word == "evict") return true;
  if (word == "refuse" || word == "noeviction") return false;
  return absl::InvalidArgumentError(
      "write refuse or evict. With evict, the keys that expire soonest are evicted first, and then "
      "any key; there is no LRU or LFU");
}

absl::StatusOr<limitspb::Change> ParseLimitSetting(const std::string& text) {
  std::vector<std::string> words =
      absl::StrSplit(LimitWord(text), absl::ByAnyChar(" \t:="), absl::SkipEmpty());
  if (words.size() > 2 && ParseSize(words[1] + " " + words[2]).ok()) {  // as in "1.5 GB"
    words[1] += words[2];
    words.erase(words.begin() + 2);
  }
  limitspb::Change change;
  change.set_confirmed(words.size() > 2 && words.back() == "yes");
  if (change.confirmed()) words.pop_back();
  if (words.size() < 2 || words.size() > 3) {
    return absl::InvalidArgumentError(
        "write a database, a size, and refuse or evict, as in: 2 5gb evict");
  }
  KDB_ASSIGN_OR_RETURN(const uint32_t number, ParseLimitedDatabase(words[0]));
  KDB_ASSIGN_OR_RETURN(const uint64_t bytes, ParseLimitSize(words[1]));
  KDB_ASSIGN_OR_RETURN(const bool evicts, ParseWhenFull(words.size() == 3 ? words[2] : "refuse"));
  change.set_number(number);
  change.set_max_bytes(bytes);
  change.set_evicts(evicts && bytes != 0);
  return change;
}

std::string DescribeLimit(const limitspb::Database& database) {
  if (database.max_bytes() == 0) return fmt::format("database {}: no limit", database.number());
  return fmt::format("database {}: limit {} ({} bytes), {} when full", database.number(),
                     SizeText(database.max_bytes()), database.max_bytes(),
                     database.evicts() ? "evicts" : "refuses writes");
}

std::string DatabasesTable(const std::vector<limitspb::Database>& databases) {
  if (databases.empty()) return "none of the databases 1 to 15 has keys or a limit\n";
  constexpr std::string_view kRow = "{:<8}  {:<5}  {:>10}  {:>11}  {:>11}  {:<9}  {:>10}{}\n";
  std::string text =
      fmt::format(kRow, "database", "group", "keys", "used", "limit", "when full", "evicted", "");
  for (const limitspb::Database& each : databases) {
    const bool limited = each.max_bytes() != 0;
    text += fmt::format(kRow, each.number(), each.gid(), each.keys(), SizeText(each.used_bytes()),
                        limited ? SizeText(each.max_bytes()) : "none",
                        limited ? WhenFullWord(each) : "-", each.evicted_keys(),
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
    if (each.max_bytes() != 0) rows.back()["when_full"] = WhenFullWord(each);
  }
  return nlohmann::json{{"databases", rows}}.dump(2) + "\n";
}

}  // namespace kdb::ctl
