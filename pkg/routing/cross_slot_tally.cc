#include "pkg/routing/cross_slot_tally.h"

#include <algorithm>
#include <utility>

#include "pkg/base/space_saving.h"
#include "pkg/routing/op_keys.h"
#include "pkg/routing/shard_op.h"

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

std::string_view ClientsName(std::string_view command) {
  constexpr std::string_view kOwnCommands = "kdb.";  // WATCH is sent as kdb.watch
  if (command.starts_with(kOwnCommands)) command.remove_prefix(kOwnCommands.size());
  return command;
}

// Whether `later` waits for `earlier` wherever their slots lie (order/ticket.h).
bool KeepsOrder(const Footprint& earlier, const Footprint& later) {
  if (earlier.any_slot || later.any_slot) return true;
  if ((later.announces && earlier.stores) || (later.deletes && earlier.modifies)) return true;
  return std::ranges::any_of(later.slots, [&earlier](shard::Slot slot) {
    return std::ranges::binary_search(earlier.slots, slot);
  });
}

bool IsFromApplication(const ShardOp& op) {
  return !op.slots.empty() && !op.command->is(redis::kProxiesOnly);
}

void AddRow(const CrossSlotTally::Row& more, CrossSlotTally::Row& sum) {
  sum.needs_one_group = more.needs_one_group;
  sum.count += more.count;
  for (const std::string& example : more.examples) KeepExample(example, sum.examples);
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
  return rows_.emplace_back(Row{.command = std::string(command), .atomic = atomic});
}

CrossSlotTally::Row& CrossSlotTally::Count(std::string_view command, bool atomic) {
  Row& row = RowOf(ClientsName(command), atomic);
  ++row.count;
  return row;
}

void CrossSlotTally::CountOneGroup(std::string_view command, bool in_transaction) {
  std::string name = in_transaction ? "exec with " : "";
  name += ClientsName(command);
  Count(name, /*atomic=*/true).needs_one_group = true;
}

void CrossSlotTally::CountRound(const ShardOp& op) {
  ++round_commands_;
  Pattern pattern{.command = op.transaction == nullptr ? ClientsName(op.command->name) : "exec",
                  .count = 1,
                  .weight = 1};
  ForEachKey(op, [&](std::string_view key, uint8_t /*database*/) {
    if (pattern.prefixes.size() < kMaxExamples) KeepExample(KeyPrefix(key), pattern.prefixes);
  });
  std::ranges::sort(pattern.prefixes);
  AddPattern(std::move(pattern));
}

// A pipeline keeps its order if each pair of neighbours does, so one comparison is enough.
void CrossSlotTally::CountIfUnordered(const ShardOp& op) {
  Ticket* before = op.order == nullptr ? nullptr : op.order->Before(op);
  if (before == nullptr) return;
  const ShardOp& earlier = OpOf(*before);
  if (KeepsOrder(earlier, op) || !IsFromApplication(earlier) || !IsFromApplication(op)) return;
  Row& row = pipelines_[shard::PipelineRowOf(earlier.modifies, op.modifies)];
  if (++row.count > kSampledCommands) return;
  for (const ShardOp* each : {&earlier, &op}) {
    ForEachKey(*each, [&row](std::string_view key, uint8_t /*database*/) { row.Sample(key); });
  }
}

std::vector<CrossSlotTally::Row> CrossSlotTally::PipelineRows() const {
  std::vector<Row> rows;
  for (size_t i = 0; i < pipelines_.size(); ++i) {
    if (pipelines_[i].count > 0) rows.emplace_back(pipelines_[i]).command = shard::kPipelineRows[i];
  }
  return rows;
}

void CrossSlotTally::AddPattern(Pattern more) {
  AddToSketch(patterns_, kMaxPatterns, std::move(more), [](const Pattern& a, const Pattern& b) {
    return a.command == b.command && a.prefixes == b.prefixes;
  });
}

void CrossSlotTally::Add(const CrossSlotTally& other) {
  commands_ += other.commands_;
  round_commands_ += other.round_commands_;
  for (const Row& more : other.rows_) AddRow(more, RowOf(more.command, more.atomic));
  for (size_t i = 0; i < pipelines_.size(); ++i) AddRow(other.pipelines_[i], pipelines_[i]);
  for (const Pattern& more : other.patterns_) AddPattern(more);
}

}  // namespace kdb::routing
