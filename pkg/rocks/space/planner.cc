#include "pkg/rocks/space/planner.h"

#include <algorithm>
#include <functional>
#include <map>

#include "pkg/rocks/space/level0.h"

namespace kdb::rocks {
namespace {

constexpr double kLeastYield = 0.01;
constexpr uint64_t kFewestDeadBytes = 1 << 20;  // that matter unless the disk is full
constexpr uint64_t kFewestTombstones = 1000;    // in a table that is merged for the sake of reads
constexpr size_t kLevel0Files = 4;              // are merged while RocksDB starts no compaction
constexpr uint64_t kTablesUnderPiece = 12;

double Ratio(uint64_t part, uint64_t whole) {
  return static_cast<double>(part) / static_cast<double>(std::max<uint64_t>(whole, 1));
}

std::vector<const Table*> AllTables(const Layout& layout) {
  std::vector<const Table*> tables;
  for (const std::vector<Table>& level : layout.levels) {
    for (const Table& table : level) tables.push_back(&table);
  }
  return tables;
}

bool HasTooManyFiles(const Layout& layout) {
  return std::ssize(layout.levels[0]) >= Level0Policy::kMostFiles;
}

bool HasTooMuchDead(const Layout& layout, DiskRoom::Pressure pressure) {
  if (pressure == DiskRoom::Pressure::kFull) return true;
  uint64_t dead = 0;
  for (const std::vector<Table>& level : layout.levels) dead += SumOf(level, &Table::hides);
  for (const BlobFile& file : layout.blobs) dead += file.garbage;
  return dead >= std::max(layout.bytes() / (pressure == DiskRoom::Pressure::kShort ? 10 : 4),
                          kFewestDeadBytes);
}

// RocksDB would merge level 0 into the base level. That merge keeps the sequence numbers, because
// the last level has an older system record. RocksDB then rewrites each table just to clear them.
std::optional<Planner::Job> MergeSortedWrites(const Layout& layout, uint64_t base_bytes,
                                              uint64_t room) {
  const std::vector<Table>& files = layout.levels[0];
  // RocksDB also starts its own merge when level 0 is as large as the base level may be.
  const bool due =
      std::ssize(files) >= Level0Policy::kUsualFiles || layout.BytesOf(0) >= base_bytes / 2;
  if (!due || !layout.HasSortedWrites()) return std::nullopt;
  // CompactFiles adds the overlapping tables, which at most double the size.
  const Merge merge{.upper = files, .level = layout.last_level()};
  if (merge.busy() || 2 * merge.room_needed() > room) return std::nullopt;
  return Planner::Job{merge};
}

}  // namespace

std::optional<Planner::Job> Planner::Fit(const Layout& layout, Merge merge, uint64_t room) const {
  if (merge.busy()) return std::nullopt;
  if (overflowed_.contains(merge.upper.back().name)) merge.dropped = 0;
  const uint64_t piece = std::min(kTablesUnderPiece * sizes_.table, room / 2);
  if (merge.room_needed() <= room) return Job{merge, layout.CutsFor(merge, piece)};

  const Table& table = merge.upper.front();
  Merge split = layout.Rewrite(table);
  if (table.level == 0) {
    if (merge.upper.size() > 1) return Fit(layout, layout.MergeDown(merge.upper[1]), room);
    if (merge.level < layout.last_level()) {
      for (const Table& lower : merge.lower) {
        if (auto job = Fit(layout, layout.MergeDown(lower), room)) return job;
      }
    }
    // Level 0 cannot hold pieces, so they go to the empty level above the base.
    split = {.upper = merge.upper, .level = merge.level - 1};
  }
  if (split.level == 0 || split.room_needed() > room || split_.contains(table.name)) {
    return std::nullopt;
  }
  std::vector<std::string> cuts = layout.CutsFor(split, piece);
  if (cuts.empty()) return std::nullopt;
  return Job{.merge = split, .cuts = std::move(cuts), .splits = true};
}

template <typename Wanted>
std::optional<Planner::Job> Planner::FitFirst(const Layout& layout, uint64_t room,
                                              Wanted wanted) const {
  for (const Table* table : AllTables(layout)) {
    if (!wanted(*table)) continue;
    if (auto job = Fit(layout, layout.MergeDown(*table), room)) return job;
  }
  return std::nullopt;
}

// RocksDB moves values only out of the oldest files. A file goes when the last table that refers to
// it is rewritten, so the moved values of all files need room at once.
template <typename Wanted>
Planner::Collection Planner::PlanCollection(const Layout& layout, uint64_t room, Wanted wanted) {
  uint64_t tables = 0;
  for (const Table* table : AllTables(layout)) tables += table->oldest_blob > 0 ? table->bytes : 0;
  Collection plan;
  uint64_t live = 0, garbage = 0, last_that_fits = 0;
  for (const BlobFile& file : layout.blobs) {
    live += file.bytes - file.garbage;
    garbage += file.garbage;
    if (live <= (last_that_fits == 0 ? room : room / 2)) last_that_fits = file.number;
    if (last_that_fits == 0 || !wanted(file)) continue;
    const uint64_t passes = 1 + live / std::max<uint64_t>(room / 2, 1);
    plan = {last_that_fits, std::max(plan.yield, Ratio(garbage, live + passes * tables))};
  }
  return plan;
}

std::optional<Planner::Job> Planner::Next(const Layout& layout, const Situation& situation) {
  for (std::set<std::string>* names : {&split_, &overflowed_}) {
    std::set<std::string> live;
    for (const Table* table : AllTables(layout)) live.insert(names->extract(table->name));
    *names = std::move(live);
  }

  std::optional<Job> job = Choose(layout, situation, situation.room.bytes);
  if (job || situation.room.pressure != DiskRoom::Pressure::kFull) return job;
  // A checkpoint would keep the merge's input, so the reserve would not return.
  if (situation.urgent_only) return std::nullopt;
  // The server refuses even deletions while its reserve is in use, but nothing else would help.
  return Choose(layout, situation, situation.room.with_reserve / 4 * 3);
}

std::optional<Planner::Job> Planner::Choose(const Layout& layout, const Situation& situation,
                                            uint64_t room) {
  std::optional<Job> job = MergeSortedWrites(layout, sizes_.base_level, room / 4);
  if (!job && !situation.automatic) {
    // These merges free little, so they leave half of the room to the writes that go on meanwhile.
    job = KeepShape(layout, room / 2);
    if (!job && HasTooManyFiles(layout)) job = KeepShape(layout, room);
  }
  if (job || situation.urgent_only) return job;
  job = Collect(layout, room);
  if (!job) job = TakeQueued(layout, room);
  if (!job && HasTooMuchDead(layout, situation.room.pressure)) job = Reclaim(layout, room);
  if (!job && situation.room.pressure == DiskRoom::Pressure::kFull) {
    job = FitFirst(layout, room, [](const Table& table) { return !table.sampled; });
  }
  if (!job) job = DropTombstones(layout, room);
  if (job || collect_through_ > 0) return job;

  // A collection leaves up to one small file for each table.
  const auto is_small = [&](const BlobFile& file) { return file.bytes < sizes_.table / 16; };
  const auto small = static_cast<size_t>(std::ranges::count_if(layout.blobs, is_small));
  if (small <= kMostSmallBlobFiles + 4 * AllTables(layout).size()) return std::nullopt;
  collect_through_ = PlanCollection(layout, room, is_small).through;
  return Collect(layout, room);
}

// Lower levels go first: that keeps the merges of the upper ones small. But each file of level 0
// costs memory, so their number has a limit.
std::optional<Planner::Job> Planner::KeepShape(const Layout& layout, uint64_t room) const {
  if (HasTooManyFiles(layout)) {
    if (auto job = Fit(layout, layout.MergeDown(layout.levels[0].front()), room)) return job;
  }
  for (size_t level = layout.last_level() - 1; level >= layout.base_level; --level) {
    if (layout.BytesOf(level) <= std::max(sizes_.base_level, layout.BytesOf(level + 1) / 8))
      continue;
    std::multimap<double, Merge> by_cost;
    for (const Table& table : layout.levels[level]) {
      const Merge merge = layout.MergeDown(table);
      by_cost.emplace(Ratio(merge.bytes(), table.bytes), merge);
    }
    for (const auto& [cost, merge] : by_cost) {
      if (auto job = Fit(layout, merge, room)) return job;
    }
  }
  return FitFirst(layout, room, [&](const Table& table) {
    return table.has_ranges || (table.level == 0 && layout.levels[0].size() >= kLevel0Files);
  });
}

std::optional<Planner::Job> Planner::Reclaim(const Layout& layout, uint64_t room) {
  Collection blobs;
  if (collect_through_ == 0) {
    blobs = PlanCollection(layout, room, [](const BlobFile& file) { return file.garbage > 0; });
  }
  std::multimap<double, Merge, std::greater<>> by_yield;
  for (const Table* table : AllTables(layout)) {
    if (table->hides == 0) continue;
    const Merge merge = layout.MergeDown(*table);
    by_yield.emplace(Ratio(SumOf(merge.upper, &Table::hides), merge.room_needed()), merge);
  }
  for (const auto& [yield, merge] : by_yield) {
    if (yield < std::max(blobs.yield, kLeastYield)) break;
    if (auto job = Fit(layout, merge, room)) return job;
  }
  if (blobs.yield < kLeastYield) return std::nullopt;
  collect_through_ = blobs.through;
  return Collect(layout, room);
}

std::optional<Planner::Job> Planner::Collect(const Layout& layout, uint64_t room) {
  // The collection shrinks if the disk has filled up meanwhile.
  size_t files = 0;
  uint64_t live = 0;
  for (const BlobFile& file : layout.blobs) {
    if (file.number > collect_through_ || live + file.bytes - file.garbage > room) break;
    live += file.bytes - file.garbage;
    ++files;
  }
  collect_through_ = files == 0 ? 0 : layout.blobs[files - 1].number;
  bool waits = false;
  for (const Table* table : AllTables(layout)) {
    if (table->oldest_blob == 0 || table->oldest_blob > collect_through_) continue;
    const Merge merge = layout.Rewrite(*table);
    waits |= merge.busy();
    std::optional<Job> job = Fit(layout, merge, room - live);
    if (!job) continue;
    job->blob_files = files;
    return job;
  }
  if (!waits) collect_through_ = 0;
  return std::nullopt;
}

// Moves one table down. Reads report the range again for as long as tombstones are left in it.
std::optional<Planner::Job> Planner::DropTombstones(const Layout& layout, uint64_t room) {
  const auto range = std::exchange(tombstones_, std::nullopt);
  if (!range) return std::nullopt;
  const Table* worst = nullptr;
  for (const Table* table : AllTables(layout)) {
    if (table->last < range->first || (!range->second.empty() && table->first > range->second)) {
      continue;
    }
    if (table->tombstones >= (worst == nullptr ? kFewestTombstones : worst->tombstones)) {
      worst = table;
    }
  }
  if (worst == nullptr) return std::nullopt;
  return Fit(layout, layout.MergeDown(worst->level == 0 ? layout.levels[0].front() : *worst), room);
}

void Planner::QueueAll(const Layout& layout) {
  for (const Table* table : AllTables(layout)) {
    queued_number_ = std::max(queued_number_, table->number);
    queued_sequence_ = std::max(queued_sequence_, table->last_sequence);
  }
  if (!layout.blobs.empty()) queued_number_ = std::max(queued_number_, layout.blobs.back().number);
}

bool Planner::IsQueued(const Layout& layout, const Table& table) const {
  if (queued_number_ == 0) return false;
  return table.number <= queued_number_ ||
         (table.level < layout.last_level() && table.first_sequence <= queued_sequence_);
}

// A table also counts while it refers to a blob file that has to be emptied.
size_t Planner::Queued(const Layout& layout) const {
  uint64_t last_blob = 0;
  for (const BlobFile& file : layout.blobs) {
    if (file.number <= queued_number_ && file.garbage > 0) last_blob = file.number;
  }
  return static_cast<size_t>(std::ranges::count_if(AllTables(layout), [&](const Table* table) {
    return IsQueued(layout, *table) || (table->oldest_blob > 0 && table->oldest_blob <= last_blob);
  }));
}

std::optional<Planner::Job> Planner::TakeQueued(const Layout& layout, uint64_t room) {
  if (Queued(layout) == 0) queued_number_ = queued_sequence_ = 0;
  auto job = FitFirst(layout, room, [&](const Table& table) { return IsQueued(layout, table); });
  if (job || collect_through_ > 0) return job;
  collect_through_ = PlanCollection(layout, room, [&](const BlobFile& file) {
                       return file.number <= queued_number_ && file.garbage > 0;
                     }).through;
  return Collect(layout, room);
}

}  // namespace kdb::rocks
