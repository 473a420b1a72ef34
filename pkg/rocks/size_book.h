// Estimates the live bytes of each partition in a database's tables, blob files and memtables.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/listener.h>
#include <rocksdb/metadata.h>

#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/base/mutex.h"
#include "pkg/rocks/table_sizes.h"
#include "pkg/storage/partition_sizes.h"

namespace kdb::rocks {

// Thread-safe; one thread writes to the database.
class SizeBook final : public rocksdb::EventListener {
 public:
  // A sample of a table (space/table_samples.h) that was looked up.
  struct Probe {
    size_t partition = 0;
    uint64_t bytes = 0;
    bool dead = false;
  };

  // Takes the tables that exist when the database is opened.
  void Load(const rocksdb::TablePropertiesCollection& tables);
  // The write that ends at `sequence` has deleted the partitions `emptied`, and then added `rows`.
  void NoteWrite(uint64_t sequence, const storage::PartitionSet& emptied, const SizeRows& rows);
  // Replaces what earlier probes told about the table with this file name.
  void NoteProbes(const std::string& name, const std::vector<Probe>& probes);
  // Uses the disk only once, and only if tables of an earlier release exist.
  absl::StatusOr<storage::PartitionSizes> Sizes(rocksdb::DB& db);

  void OnTableFileCreated(const rocksdb::TableFileCreationInfo& info) override;
  void OnExternalFileIngested(rocksdb::DB* db,
                              const rocksdb::ExternalFileIngestionInfo& info) override;
  void OnTableFileDeleted(const rocksdb::TableFileDeletionInfo& info) override;
  void OnFlushCompleted(rocksdb::DB* db, const rocksdb::FlushJobInfo& info) override;

 private:
  struct Unflushed {
    uint64_t sequence = 0;
    SizeRow row;
  };

  // The live parts of a table's rows.
  struct Live {
    std::map<size_t, double> by_partition;  // those with enough probes for a figure of their own
    double others = 1;
  };

  void NoteTable(const std::string& path, const rocksdb::TableProperties& table);
  absl::Status FollowFiles(rocksdb::DB& db);
  void NoteFlushedLocked(uint64_t sequence) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  Mutex mu_;
  // By file name. It also has the output of compactions under way, and tables that readers pin.
  std::map<std::string, SizeRows> tables_ ABSL_GUARDED_BY(mu_);
  std::map<std::string, Live> live_parts_ ABSL_GUARDED_BY(mu_);
  bool has_old_tables_ ABSL_GUARDED_BY(mu_) = false;  // that have no estimate yet
  std::vector<std::string> live_ ABSL_GUARDED_BY(mu_);
  uint64_t live_version_ ABSL_GUARDED_BY(mu_) = UINT64_MAX;
  std::deque<Unflushed> unflushed_ ABSL_GUARDED_BY(mu_);  // at most one for a memtable's record
  uint64_t flushed_ ABSL_GUARDED_BY(mu_) = 0;
};

}  // namespace kdb::rocks
