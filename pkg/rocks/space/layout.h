// The files of a database at one moment, and the compactions that are possible among them.
#pragma once

#include <rocksdb/db.h>

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace kdb::rocks {

struct Table {
  std::string name = {};
  uint64_t number = 0;  // tables and blob files are numbered in the order of their creation
  size_t level = 0;
  std::string first = {}, last = {};  // keys
  uint64_t bytes = 0;
  uint64_t first_sequence = 0, last_sequence = 0;
  uint64_t oldest_blob = 0;  // the number of a file; 0: the table refers to none
  bool busy = false;         // in a running compaction

  // DeadBytes::Annotate sets the rest, but only as far as a compaction may act on it now.
  bool sampled = true;      // false: samples do not show what it holds or hides
  bool has_ranges = false;  // range deletions
  uint64_t tombstones = 0;
  uint64_t hides = 0;  // dead bytes that go when this table's records reach the last level
  uint64_t drops = 0;  // bytes of wholly dead tables that go when it moves down one level
};

struct BlobFile {
  uint64_t number = 0;
  uint64_t bytes = 0;
  uint64_t garbage = 0;  // bytes that no table refers to
};

uint64_t SumOf(std::span<const Table> tables, uint64_t Table::*field);

// One compaction. It points into its Layout.
struct Merge {
  std::span<const Table> upper = {};
  std::span<const Table> lower = {};  // the tables of `level` that `upper` overlaps
  size_t level = 0;                   // of the output
  uint64_t dropped = 0;               // estimates the input that is not written again

  uint64_t bytes() const { return SumOf(upper, &Table::bytes) + SumOf(lower, &Table::bytes); }
  uint64_t room_needed() const;
  bool busy() const;
};

struct Layout {
  static Layout Of(rocksdb::DB& db);

  size_t last_level() const { return levels.size() - 1; }
  // Returns the level that tables of `level` are merged into. The last level stays where it is.
  size_t Below(size_t level) const;
  uint64_t BytesOf(size_t level) const { return SumOf(levels[level], &Table::bytes); }
  uint64_t table_bytes() const;
  uint64_t bytes() const;  // with the blob files
  // Returns the tables of a level below level 0 that a compaction of [first, last] takes.
  std::span<const Table> Overlapping(size_t level, std::string_view first,
                                     std::string_view last) const;
  // A table of level 0 takes all older ones along.
  Merge MergeDown(const Table& table) const;
  // Stays in the table's level, unless that is level 0.
  Merge Rewrite(const Table& table) const;
  // Level 0 counts with the whole base level: the next flush may span all keys, and RocksDB may
  // start that merge at once.
  uint64_t LargestMerge() const;
  // Whether level 0 outweighs all that it overlaps in several lower levels. Sorted writes, as in a
  // restore, have that effect.
  bool HasSortedWrites() const;
  // Returns keys at which to cut the merge's output, so that no piece overlaps much more than
  // `bytes` of the level below it.
  std::vector<std::string> CutsFor(const Merge& merge, uint64_t bytes) const;

  // Level 0 begins with its newest table. The other levels are sorted by key.
  std::vector<std::vector<Table>> levels;
  std::vector<BlobFile> blobs = {};  // oldest first
  size_t base_level = 1;             // level 0 is merged into it; the levels between are empty
};

}  // namespace kdb::rocks
