// Look-ups, iterators and snapshots of a database. The database and its trackers outlive them.
#pragma once

#include <rocksdb/db.h>

#include <memory>
#include <string>
#include <string_view>

#include "pkg/rocks/read_pool.h"
#include "pkg/rocks/space/level0.h"
#include "pkg/rocks/space/reclaimer.h"
#include "pkg/storage/engine.h"

namespace kdb::rocks {

inline rocksdb::Slice ToSlice(std::string_view bytes) { return {bytes.data(), bytes.size()}; }

absl::StatusOr<bool> GetFrom(rocksdb::DB& db, const rocksdb::ReadOptions& options,
                             std::string_view key, std::string* value);
std::unique_ptr<storage::Iterator> NewRocksIterator(rocksdb::DB& db,
                                                    const rocksdb::ReadOptions& options,
                                                    std::string_view lower, std::string_view upper);
std::unique_ptr<storage::Snapshot> NewRocksSnapshot(rocksdb::DB& db, Level0& level0,
                                                    Reclaimer& reclaimer, ReadPool& pool);
std::unique_ptr<storage::Snapshot> NewRocksMemorySnapshot(rocksdb::DB& db, Level0& level0);

}  // namespace kdb::rocks
