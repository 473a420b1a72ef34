// Counts commands whose keys lie in several slots. A move may put those slots into different
// groups, and then the atomic ones need rounds. An operator sees these counts before a cluster
// grows, and afterwards the keys that cause most rounds. It also counts the pipelined commands that
// could then pass the command before them.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/shard/pipeline_rows.h"

namespace kdb::routing {

struct ShardOp;

// The start of a key, never all of it: keys may hold personal data or secrets. It ends with the
// first separator (one of ":/.-_|") within 24 bytes, or else is half of the key, 4 bytes at most.
std::string_view KeyPrefix(std::string_view key);

// Not thread-safe. It has at most two rows for each command of the table, and kMaxPatterns
// patterns.
class CrossSlotTally {
 public:
  static constexpr size_t kMaxExamples = 4;  // of a row, and prefixes of a pattern
  static constexpr size_t kMaxPatterns = 64;

  struct Row {
    std::string command;           // as clients call it
    bool atomic = false;           // it needs a round; others are cut if there is none
    bool needs_one_group = false;  // no round can run it
    uint64_t count = 0;
    std::vector<std::string> examples = {};  // distinct prefixes of keys

    // Keeps the key's prefix if it is new and there is room.
    void Sample(std::string_view key);
  };

  // Ops in rounds with the same command and the same prefixes of keys.
  struct Pattern {
    std::string_view command;
    std::vector<std::string> prefixes = {};  // sorted
    uint64_t count = 0;                      // since it last got its place
    uint64_t weight = 0;                     // `count`, plus the weight of the one it replaced
  };

  // Counts any command or transaction, as the base of the others' share.
  void CountCommand() { ++commands_; }
  // `command` is the name of a row of the command table. The result is valid until the next change.
  Row& Count(std::string_view command, bool atomic);
  // Counts a command that fails across groups, alone or inside a transaction.
  void CountOneGroup(std::string_view command, bool in_transaction);
  // Call it once for each op that goes to a round.
  void CountRound(const ShardOp& op);
  // Call it once for each new op, before it is routed.
  void CountIfUnordered(const ShardOp& op);
  void Add(const CrossSlotTally& other);

  uint64_t commands() const { return commands_; }
  uint64_t round_commands() const { return round_commands_; }
  std::span<const Row> rows() const { return rows_; }
  // Returns those of shard::kPipelineRows that have a count.
  std::vector<Row> PipelineRows() const;
  // Unordered. Frequent patterns keep their places among any number of rare ones.
  std::span<const Pattern> patterns() const { return patterns_; }

 private:
  Row& RowOf(std::string_view command, bool atomic);
  void AddPattern(Pattern more);

  uint64_t commands_ = 0;
  uint64_t round_commands_ = 0;
  std::vector<Row> rows_;
  std::array<Row, shard::kPipelineRows.size()> pipelines_;  // without their names
  std::vector<Pattern> patterns_;
};

}  // namespace kdb::routing
