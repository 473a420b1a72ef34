// Finds the bytes of replaced and deleted records, by looking up the samples of tables.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/listener.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "pkg/base/clock.h"
#include "pkg/base/mutex.h"
#include "pkg/rocks/size_book.h"
#include "pkg/rocks/space/layout.h"
#include "pkg/rocks/space/table_samples.h"

namespace kdb::rocks {

// RocksDB's threads call the listener's methods. One thread calls all others.
class DeadBytes final : public rocksdb::EventListener {
 public:
  // Takes the tables that exist when the database is opened.
  void Load(const rocksdb::TablePropertiesCollection& tables);
  // Spends about 0.1 s on the samples of the tables whose last survey is the oldest, and reports
  // them to `sizes`. Returns how many more tables have had no survey since the last write.
  absl::StatusOr<size_t> Survey(rocksdb::DB& db, const Layout& layout, const Clock& clock,
                                SizeBook& sizes);
  // Credits each table with the dead bytes that it hides, unless they died after the sequence
  // number `horizon`. Returns all dead bytes that tables hold or refer to.
  uint64_t Annotate(Layout& layout, uint64_t horizon) const;

  void OnTableFileCreated(const rocksdb::TableFileCreationInfo& info) override;
  void OnExternalFileIngested(rocksdb::DB* db,
                              const rocksdb::ExternalFileIngestionInfo& info) override;
  void OnTableFileDeleted(const rocksdb::TableFileDeletionInfo& info) override;

 private:
  struct Known {
    bool sampled = false;
    bool has_ranges = false;
    uint64_t tombstones = 0;
    std::vector<Sample> samples;
    // For each dead sample, the sequence number of a record that hides it; 0: a range deletion.
    std::vector<std::optional<uint64_t>> hidden_at;
    uint64_t surveyed_at = 0;  // a sequence number
    size_t next_sample = 0;    // of a survey that ran out of time
  };

  static absl::Status LookUp(rocksdb::DB& db, const Clock& clock, Known& known);
  static absl::Status CheckEmptied(rocksdb::DB& db, const Table& table, Known& known);
  // Returns the dead bytes of `owner`.
  static uint64_t CreditHiders(const Known& known, Table& owner, Layout& layout, uint64_t horizon);
  void Note(const std::string& path, const rocksdb::TableProperties& table);
  // Shared, because RocksDB may delete the table meanwhile. Null: it has.
  std::shared_ptr<Known> Find(const Table& table) const;

  mutable Mutex mu_;
  std::map<std::string, std::shared_ptr<Known>> tables_ ABSL_GUARDED_BY(mu_);  // by file name
};

}  // namespace kdb::rocks
