// Names the rows of the cross-shard check that count pipelines instead of commands. Proxies report
// them as a metapb::CrossSlotCount that is not atomic, so no release blocks a scale-out for them.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <string_view>

namespace kdb::shard {

// Each counts the second command of a pair that keeps its order only within one shard group.
inline constexpr std::array<std::string_view, 4> kPipelineRows = {
    "pipeline: read, read", "pipeline: read, write", "pipeline: write, read",
    "pipeline: write, write"};

// Returns an index of kPipelineRows.
constexpr size_t PipelineRowOf(bool first_writes, bool second_writes) {
  return (first_writes ? 2 : 0) + (second_writes ? 1 : 0);
}

constexpr bool IsPipelineRow(std::string_view name) {
  return std::ranges::find(kPipelineRows, name) != kPipelineRows.end();
}

}  // namespace kdb::shard
