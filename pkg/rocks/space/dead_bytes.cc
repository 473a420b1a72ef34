#include "pkg/rocks/space/dead_bytes.h"

#include <rocksdb/utilities/debug.h>

#include <algorithm>
#include <utility>

#include "pkg/base/status.h"
#include "pkg/rocks/env_adapter.h"
#include "pkg/rocks/table_read_check.h"

namespace kdb::rocks {
namespace {

constexpr std::chrono::milliseconds kSurveySlice{100};
// A look-up is slow where a snapshot keeps a deleted range and its records in one table.
constexpr std::chrono::seconds kLongestForTable{1};

// Returns the nearest table above `owner` that may hold the record or range deletion which hides
// the sample, or else `owner`. Null: that record is still in memory.
Table* HiderOf(const Sample& sample, uint64_t hidden_at, Table& owner, Layout& layout) {
  if (sample.kind == Sample::Kind::kTombstone) return &owner;
  const auto may_hide = [&](const Table& table) {
    return table.first <= sample.key && sample.key <= table.last &&
           (hidden_at == 0 ? table.has_ranges : table.last_sequence >= hidden_at);
  };
  for (size_t level = owner.level; level-- > 1;) {
    std::vector<Table>& tables = layout.levels[level];
    const auto after = std::ranges::upper_bound(tables, sample.key, {}, &Table::first);
    if (after != tables.begin() && may_hide(after[-1])) return &after[-1];
  }
  std::vector<Table>& top = layout.levels[0];
  for (size_t i = owner.level == 0 ? static_cast<size_t>(&owner - top.data()) : top.size();
       i-- > 0;) {
    if (may_hide(top[i])) return &top[i];
  }
  return may_hide(owner) ? &owner : nullptr;
}

}  // namespace

void DeadBytes::Load(const rocksdb::TablePropertiesCollection& tables) {
  for (const auto& [path, table] : tables) Note(path, *table);
}

void DeadBytes::OnTableFileCreated(const rocksdb::TableFileCreationInfo& info) {
  if (info.status.ok() && info.file_size > 0) Note(info.file_path, info.table_properties);
}

void DeadBytes::OnExternalFileIngested(rocksdb::DB* /*db*/,
                                       const rocksdb::ExternalFileIngestionInfo& info) {
  Note(info.internal_file_path, info.table_properties);
}

void DeadBytes::OnTableFileDeleted(const rocksdb::TableFileDeletionInfo& info) {
  MutexLock lock(mu_);
  tables_.erase(NameOfTable(info.file_path));
}

void DeadBytes::Note(const std::string& path, const rocksdb::TableProperties& table) {
  auto known = std::make_shared<Known>();
  if (std::optional<std::vector<Sample>> samples = SamplesOfTable(table)) {
    known->sampled = true;
    known->samples = *std::move(samples);
  }
  known->has_ranges = table.num_range_deletions > 0;
  known->tombstones = table.num_deletions;
  for (const Sample& sample : known->samples) {
    const bool is_tombstone = sample.kind == Sample::Kind::kTombstone;
    if (is_tombstone && sample.key.empty()) known->sampled = false;  // it hides no sample
    known->hidden_at.push_back(is_tombstone ? std::optional(sample.sequence) : std::nullopt);
  }
  MutexLock lock(mu_);
  tables_[NameOfTable(path)] = std::move(known);
}

std::shared_ptr<DeadBytes::Known> DeadBytes::Find(const Table& table) const {
  MutexLock lock(mu_);
  const auto known = tables_.find(table.name);
  return known == tables_.end() ? nullptr : known->second;
}

// A block that cannot be read looks like a range deletion, so such samples are looked up again.
absl::Status DeadBytes::LookUp(rocksdb::DB& db, const Clock& clock, Known& known) {
  const Clock::Duration end = clock.Monotonic() + kLongestForTable;
  std::vector<rocksdb::KeyVersion> newest;
  while (known.next_sample < known.samples.size() && clock.Monotonic() < end) {
    const size_t i = known.next_sample++;
    const Sample& sample = known.samples[i];
    std::optional<uint64_t>& hidden_at = known.hidden_at[i];
    if (sample.key.empty() || sample.kind == Sample::Kind::kTombstone ||
        hidden_at.value_or(0) > 0) {
      continue;
    }
    const rocksdb::Slice key(sample.key);
    KDB_RETURN_IF_ERROR(FromRocks(rocksdb::GetAllKeyVersions(&db, key, key, 1, &newest)));
    hidden_at = newest.empty() ? 0 : newest[0].sequence;
    if (!newest.empty() && newest[0].sequence <= sample.sequence) hidden_at.reset();
  }
  if (known.next_sample >= known.samples.size()) known.next_sample = 0;
  return absl::OkStatus();
}

// Gives a table that lacks usable samples one for all its bytes, once its whole range is deleted.
absl::Status DeadBytes::CheckEmptied(rocksdb::DB& db, const Table& table, Known& known) {
  const auto is_usable = [](const Sample& sample) { return !sample.key.empty(); };
  if (!known.samples.empty() && std::ranges::all_of(known.samples, is_usable))
    return absl::OkStatus();
  const std::string after = table.last + '\0';
  const rocksdb::Slice end(after);
  rocksdb::ReadOptions options;
  options.iterate_upper_bound = &end;
  options.max_skippable_internal_keys = 1000;
  TableReadCheck check;
  const std::unique_ptr<rocksdb::Iterator> it = check.NewIterator(db, options);
  check.Run([&] { it->Seek(table.first); });
  KDB_RETURN_IF_ERROR(check.status());
  if (it->Valid() || it->status().IsIncomplete()) return absl::OkStatus();
  KDB_RETURN_IF_ERROR(FromRocks(it->status()));
  known.samples = {{.bytes = table.bytes, .key = table.first}};
  known.hidden_at = {0};
  return absl::OkStatus();
}

absl::StatusOr<size_t> DeadBytes::Survey(rocksdb::DB& db, const Layout& layout, const Clock& clock,
                                         SizeBook& sizes) {
  const uint64_t sequence = db.GetLatestSequenceNumber();
  std::multimap<uint64_t, std::pair<const Table*, std::shared_ptr<Known>>> stale;
  for (const std::vector<Table>& level : layout.levels) {
    for (const Table& table : level) {
      const std::shared_ptr<Known> known = Find(table);
      if (known == nullptr || known->surveyed_at == sequence) continue;
      // A new table waits its turn, or a stream of new tables would starve the old ones.
      if (known->surveyed_at == 0) known->surveyed_at = sequence - 1;
      stale.emplace(known->surveyed_at, std::pair(&table, known));
    }
  }
  const Clock::Duration end = clock.Monotonic() + kSurveySlice;
  for (; !stale.empty() && clock.Monotonic() < end; stale.erase(stale.begin())) {
    const auto& [table, known] = stale.begin()->second;
    known->surveyed_at = sequence;
    // An ingested table got its sequence number after its samples were drawn.
    for (Sample& sample : known->samples) {
      sample.sequence = std::max<uint64_t>(sample.sequence, table->first_sequence);
    }
    KDB_RETURN_IF_ERROR(CheckEmptied(db, *table, *known));
    KDB_RETURN_IF_ERROR(LookUp(db, clock, *known));
    if (known->next_sample > 0) --known->surveyed_at;  // the next survey goes on from there
    std::vector<SizeBook::Probe> probes;
    for (size_t i = 0; i < known->samples.size(); ++i) {
      const Sample& sample = known->samples[i];
      probes.push_back(
          {storage::PartitionOfRecord(sample.key), sample.bytes, known->hidden_at[i].has_value()});
    }
    sizes.NoteProbes(table->name, probes);
  }
  return stale.size();
}

// Only a table that goes wholly counts as dropped: its live part may compress far worse than its
// dead part.
uint64_t DeadBytes::CreditHiders(const Known& known, Table& owner, Layout& layout,
                                 uint64_t horizon) {
  uint64_t dead = 0;
  std::vector<Table*> next_above;  // hiders whose next merge takes the owner
  size_t records = 0;
  for (size_t i = 0; i < known.samples.size(); ++i) {
    const Sample& sample = known.samples[i];
    const std::optional<uint64_t> hidden_at = known.hidden_at[i];
    const bool is_record = sample.kind != Sample::Kind::kTombstone;
    records += is_record ? 1 : 0;
    if (!hidden_at) continue;
    dead += sample.bytes;
    Table* hider = *hidden_at <= horizon ? HiderOf(sample, *hidden_at, owner, layout) : nullptr;
    if (hider == nullptr) continue;
    hider->hides += sample.bytes;
    if (is_record && owner.level <= layout.Below(hider->level)) next_above.push_back(hider);
  }
  if (next_above.size() < records) return dead;
  for (Table* hider : next_above) hider->drops += owner.bytes / known.samples.size();
  return dead;
}

// Goes from the newest table to the oldest, so that `has_ranges` of all possible hiders is set.
uint64_t DeadBytes::Annotate(Layout& layout, uint64_t horizon) const {
  uint64_t dead = 0;
  for (std::vector<Table>& level : layout.levels) {
    for (Table& table : level) {
      const std::shared_ptr<const Known> known = Find(table);
      if (known == nullptr) continue;
      if (table.last_sequence <= horizon) {
        table.sampled = known->sampled;
        table.has_ranges = known->has_ranges;
        table.tombstones = known->tombstones;
      }
      dead += CreditHiders(*known, table, layout, horizon);
    }
  }
  return dead;
}

}  // namespace kdb::rocks
