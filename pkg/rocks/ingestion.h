// Gives a large, sorted batch to RocksDB as a table file. The usual write would copy its bytes
// twice, into RocksDB's batch and into the memtable.
#pragma once

#include <rocksdb/db.h>

#include <string>

#include "absl/status/status.h"
#include "pkg/env/file_system.h"
#include "pkg/rocks/rocks_batch.h"

namespace kdb::rocks {

// Whether the batch is still borrowed, and is worth a table of its own. It is not if most of its
// bytes belong into blob files, which only flushes and compactions write.
bool IsWorthIngesting(const Batch& batch);

// Writes the batch atomically and durably. After an error, the database shows none of it.
//
// The memtables must be empty, and nobody else may write. A crash could otherwise keep this write
// without earlier ones, and RocksDB 7.8 could put level 0 in a wrong order
// (facebook/rocksdb#10922).
rocksdb::Status Ingest(const Batch& batch, rocksdb::DB& db, const rocksdb::Options& options,
                       FileSystem& fs);

// Whether this thread has to keep the file. After a failed sync of the MANIFEST, an ingestion
// deletes its table, although the MANIFEST may name it. A later purge knows whether it is in use.
bool IsKeptForIngestion(const std::string& path);

// Removes the file that a crash during Ingest may have left in the database's directory.
absl::Status RemoveIncomingTable(FileSystem& fs, const std::string& dir);

}  // namespace kdb::rocks
