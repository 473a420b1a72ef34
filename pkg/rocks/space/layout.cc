#include "pkg/rocks/space/layout.h"

#include <rocksdb/metadata.h>

#include <algorithm>
#include <utility>

namespace kdb::rocks {
namespace {

std::pair<std::string_view, std::string_view> KeysOf(const Merge& merge) {
  std::string_view first = merge.upper.front().first, last = first;
  for (const std::span<const Table> tables : {merge.upper, merge.lower}) {
    for (const Table& table : tables) {
      first = std::min<std::string_view>(first, table.first);
      last = std::max<std::string_view>(last, table.last);
    }
  }
  return {first, last};
}

}  // namespace

uint64_t SumOf(std::span<const Table> tables, uint64_t Table::*field) {
  uint64_t sum = 0;
  for (const Table& table : tables) sum += table.*field;
  return sum;
}

// The margin covers output that compresses less well.
uint64_t Merge::room_needed() const {
  const uint64_t output = bytes() - std::min(bytes(), dropped);
  return output + output / 8;
}

bool Merge::busy() const {
  return std::ranges::any_of(upper, &Table::busy) || std::ranges::any_of(lower, &Table::busy);
}

Layout Layout::Of(rocksdb::DB& db) {
  rocksdb::ColumnFamilyMetaData meta;
  db.GetColumnFamilyMetaData(&meta);
  Layout layout{.levels = std::vector<std::vector<Table>>(meta.levels.size())};
  uint64_t base_level = 0;
  db.GetIntProperty(rocksdb::DB::Properties::kBaseLevel, &base_level);
  layout.base_level = std::clamp<size_t>(base_level, 1, layout.last_level());
  for (size_t level = 0; level < meta.levels.size(); ++level) {
    for (const rocksdb::SstFileMetaData& file : meta.levels[level].files) {
      if (level > 0) layout.base_level = std::min(layout.base_level, level);
      layout.levels[level].push_back({.name = file.relative_filename,
                                      .number = file.file_number,
                                      .level = level,
                                      .first = file.smallestkey,
                                      .last = file.largestkey,
                                      .bytes = file.size,
                                      .first_sequence = file.smallest_seqno,
                                      .last_sequence = file.largest_seqno,
                                      .oldest_blob = file.oldest_blob_file_number,
                                      .busy = file.being_compacted});
    }
  }
  for (const rocksdb::BlobMetaData& file : meta.blob_files) {
    layout.blobs.push_back({file.blob_file_number, file.total_blob_bytes, file.garbage_blob_bytes});
  }
  return layout;
}

size_t Layout::Below(size_t level) const {
  return level == 0 ? base_level : std::min(level + 1, last_level());
}

uint64_t Layout::table_bytes() const {
  uint64_t bytes = 0;
  for (size_t level = 0; level < levels.size(); ++level) bytes += BytesOf(level);
  return bytes;
}

uint64_t Layout::bytes() const {
  uint64_t bytes = table_bytes();
  for (const BlobFile& file : blobs) bytes += file.bytes;
  return bytes;
}

std::span<const Table> Layout::Overlapping(size_t level, std::string_view first,
                                           std::string_view last) const {
  const std::vector<Table>& tables = levels[level];
  auto begin = std::partition_point(tables.begin(), tables.end(),
                                    [&](const Table& table) { return table.last < first; });
  auto end = std::partition_point(begin, tables.end(),
                                  [&](const Table& table) { return table.first <= last; });
  if (begin == end) return {};
  // RocksDB never parts neighbours that share a key.
  while (begin != tables.begin() && begin[-1].last == begin->first) --begin;
  while (end != tables.end() && end[-1].last == end->first) ++end;
  return {begin, end};
}

Merge Layout::MergeDown(const Table& table) const {
  Merge merge{.upper = table.level == 0 ? std::span(&table, &levels[0].back() + 1)
                                        : Overlapping(table.level, table.first, table.last),
              .level = Below(table.level)};
  const auto [first, last] = KeysOf(merge);
  if (merge.level != table.level) merge.lower = Overlapping(merge.level, first, last);
  merge.dropped = SumOf(merge.upper, &Table::drops);
  return merge;
}

Merge Layout::Rewrite(const Table& table) const {
  if (table.level == 0) return MergeDown(table);
  return {.upper = Overlapping(table.level, table.first, table.last), .level = table.level};
}

uint64_t Layout::LargestMerge() const {
  uint64_t largest = BytesOf(0) + BytesOf(base_level);
  for (size_t level = base_level; level < last_level(); ++level) {
    for (const Table& table : levels[level]) largest = std::max(largest, MergeDown(table).bytes());
  }
  return largest;
}

bool Layout::HasSortedWrites() const {
  if (levels[0].empty() || base_level == last_level()) return false;
  auto [first, last] = KeysOf({.upper = levels[0]});
  uint64_t overlap = 0;
  for (size_t level = base_level; level <= last_level(); ++level) {
    const std::span<const Table> tables = Overlapping(level, first, last);
    if (tables.empty()) continue;
    overlap += SumOf(tables, &Table::bytes);
    first = std::min<std::string_view>(first, tables.front().first);
    last = std::max<std::string_view>(last, tables.back().last);
  }
  return overlap <= BytesOf(0);
}

std::vector<std::string> Layout::CutsFor(const Merge& merge, uint64_t bytes) const {
  std::vector<std::string> cuts;
  if (merge.level == last_level()) return cuts;
  const auto [first, last] = KeysOf(merge);
  uint64_t piece = 0;
  for (const Table& table : Overlapping(merge.level + 1, first, last)) {
    if (piece > 0 && piece + table.bytes > bytes) {
      cuts.push_back(table.first);
      piece = 0;
    }
    piece += table.bytes;
  }
  return cuts;
}

}  // namespace kdb::rocks
