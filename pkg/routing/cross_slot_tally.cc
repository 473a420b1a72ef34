#include "pkg/routing/cross_slot_tally.h"

#include <algorithm>

namespace kdb::routing {
namespace {

constexpr size_t kMaxPrefixBytes = 24;
constexpr size_t kPlainPrefixBytes = 4;  // of a key without a separator
// Later commands of a row only count, so that a busy one does not pay for examples.
constexpr uint64_t kSampledCommands = 16;

void KeepExample(std::string_view prefix, std::vector<std::string>& examples) {
  if (prefix.empty() || examples.size() >= CrossSlotTally::kMaxExamples) return;
  if (std::find(examples.begin(), examples.end(), prefix) == examples.end()) {
    examples.emplace_back(prefix);
  }
}

}  // namespace

std::string_view KeyPrefix(std::string_view key) {
  // From the second byte on: Django's keys begin with ":1:".
  const size_t separator = key.substr(0, kMaxPrefixBytes).find_first_of(":/.-_|", 1);
  if (separator != key.npos && separator + 1 < key.size()) return key.substr(0, separator + 1);
  return key.substr(0, std::min(key.size() / 2, kPlainPrefixBytes));
}

void CrossSlotTally::Row::Sample(std::string_view key) {
  if (count <= kSampledCommands) KeepExample(KeyPrefix(key), examples);
}

CrossSlotTally::Row& CrossSlotTally::RowOf(std::string_view command, bool atomic) {
  for (Row& row : rows_) {
    if (row.command == command) return row;
  }
  return rows_.emplace_back(Row{.command = command, .atomic = atomic});
}

CrossSlotTally::Row& CrossSlotTally::Count(std::string_view command, bool atomic) {
  constexpr std::string_view kOwnCommands = "kdb.";  // WATCH is sent as kdb.watch
  if (command.starts_with(kOwnCommands)) command.remove_prefix(kOwnCommands.size());
  Row& row = RowOf(command, atomic);
  ++row.count;
  return row;
}

void CrossSlotTally::Add(const CrossSlotTally& other) {
  for (const Row& more : other.rows_) {
    Row& row = RowOf(more.command, more.atomic);
    row.count += more.count;
    for (const std::string& example : more.examples) KeepExample(example, row.examples);
  }
}

}  // namespace kdb::routing
