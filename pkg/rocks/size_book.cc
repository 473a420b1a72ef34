#include "pkg/rocks/size_book.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "pkg/base/status.h"
#include "pkg/rocks/old_table_sizes.h"

namespace kdb::rocks {

void SizeBook::Load(const rocksdb::TablePropertiesCollection& tables) {
  for (const auto& [path, table] : tables) NoteTable(path, *table);
}

void SizeBook::NoteTable(const std::string& path, const rocksdb::TableProperties& table) {
  std::optional<SizeRows> rows = SizesOfTable(table);
  MutexLock lock(mu_);
  has_old_tables_ |= !rows;
  if (rows) tables_[NameOfTable(path)] = *std::move(rows);
}

void SizeBook::OnTableFileCreated(const rocksdb::TableFileCreationInfo& info) {
  if (info.status.ok() && info.file_size > 0) NoteTable(info.file_path, info.table_properties);
}

void SizeBook::OnExternalFileIngested(rocksdb::DB* /*db*/,
                                      const rocksdb::ExternalFileIngestionInfo& info) {
  NoteTable(info.internal_file_path, info.table_properties);
}

void SizeBook::OnTableFileDeleted(const rocksdb::TableFileDeletionInfo& info) {
  MutexLock lock(mu_);
  tables_.erase(NameOfTable(info.file_path));
  live_parts_.erase(NameOfTable(info.file_path));
}

void SizeBook::NoteProbes(const std::string& name, const std::vector<Probe>& probes) {
  constexpr ptrdiff_t kEnoughProbes = 4;
  constexpr size_t kPooled = storage::kPartitions;
  MutexLock lock(mu_);
  const auto table = tables_.find(name);
  if (table == tables_.end()) return;
  storage::PartitionSet counted;  // NoteWrite has dropped the rows of emptied partitions
  for (const SizeRow& row : table->second) counted.set(row.partition);
  struct Sums {
    double dead = 0, all = 0;
  };
  std::map<size_t, Sums> sums;
  for (const Probe& probe : probes) {
    if (!counted[probe.partition] || probe.bytes == 0) continue;
    const bool own =
        probe.partition >= storage::kSlotPartitions ||
        std::ranges::count(probes, probe.partition, &Probe::partition) >= kEnoughProbes;
    Sums& sum = sums[own ? probe.partition : kPooled];
    sum.all += static_cast<double>(probe.bytes);
    if (probe.dead) sum.dead += static_cast<double>(probe.bytes);
  }
  Live& live = live_parts_[name] = {};
  for (const auto& [partition, sum] : sums) {
    (partition == kPooled ? live.others : live.by_partition[partition]) = 1 - sum.dead / sum.all;
  }
}

void SizeBook::OnFlushCompleted(rocksdb::DB* /*db*/, const rocksdb::FlushJobInfo& info) {
  MutexLock lock(mu_);
  NoteFlushedLocked(info.largest_seqno);
}

void SizeBook::NoteFlushedLocked(uint64_t sequence) {
  flushed_ = std::max(flushed_, sequence);
  while (!unflushed_.empty() && unflushed_.front().sequence <= flushed_) unflushed_.pop_front();
}

void SizeBook::NoteWrite(uint64_t sequence, const storage::PartitionSet& emptied,
                         const SizeRows& rows) {
  MutexLock lock(mu_);
  if (sequence <= flushed_) return;
  if (emptied.any()) {
    for (auto& [_, table] : tables_) {
      std::erase_if(table, [&](const SizeRow& row) { return emptied[row.partition]; });
    }
    std::erase_if(unflushed_, [&](const Unflushed& write) { return emptied[write.row.partition]; });
  }
  for (const SizeRow& row : rows) unflushed_.push_back({sequence, row});
}

absl::Status SizeBook::FollowFiles(rocksdb::DB& db) {
  uint64_t version = 0;
  db.GetIntProperty(rocksdb::DB::Properties::kCurrentSuperVersionNumber, &version);
  bool has_old_tables = false;
  {
    MutexLock lock(mu_);
    if (version == live_version_) return absl::OkStatus();
    has_old_tables = has_old_tables_;
  }
  std::vector<rocksdb::LiveFileMetaData> files;
  db.GetLiveFilesMetaData(&files);
  if (has_old_tables) {
    KDB_ASSIGN_OR_RETURN(std::vector<SizeRows> estimates, EstimateTableSizes(db, files));
    MutexLock lock(mu_);
    for (size_t i = 0; i < files.size(); ++i)
      tables_.try_emplace(NameOfTable(files[i].name), std::move(estimates[i]));
  }
  MutexLock lock(mu_);
  has_old_tables_ = false;
  live_version_ = version;
  live_.clear();
  for (const rocksdb::LiveFileMetaData& file : files) {
    live_.push_back(NameOfTable(file.name));
    NoteFlushedLocked(file.largest_seqno);  // the listener may hear of the flush later
  }
  return absl::OkStatus();
}

absl::StatusOr<storage::PartitionSizes> SizeBook::Sizes(rocksdb::DB& db) {
  constexpr int kTries = 3;  // a compaction may delete tables meanwhile
  storage::PartitionSizes sizes = {};
  bool complete = false;
  for (int i = 0; i < kTries && !complete; ++i) {
    KDB_RETURN_IF_ERROR(FollowFiles(db));
    sizes = {};
    complete = true;
    MutexLock lock(mu_);
    for (const std::string& name : live_) {
      const auto table = tables_.find(name);
      if (table == tables_.end()) {
        complete = false;
        continue;
      }
      const Live& live = live_parts_[name];
      for (const SizeRow& row : table->second) {
        const auto own = live.by_partition.find(row.partition);
        const double part = own == live.by_partition.end() ? live.others : own->second;
        sizes[row.partition] += static_cast<uint64_t>(static_cast<double>(row.bytes) * part);
      }
    }
    for (const Unflushed& write : unflushed_) sizes[write.row.partition] += write.row.bytes;
  }
  return sizes;
}

}  // namespace kdb::rocks
