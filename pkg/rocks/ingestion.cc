#include "pkg/rocks/ingestion.h"

#include <rocksdb/sst_file_writer.h>

#include "pkg/base/status.h"
#include "pkg/rocks/env_adapter.h"
#include "pkg/rocks/rocks_options.h"

namespace kdb::rocks {
namespace {

constexpr size_t kLeastIngestedBytes = 1 << 20;

thread_local bool ingesting = false;

std::string IncomingTablePath(const std::string& dir) { return dir + "/incoming"; }

// All records of the table get one sequence number, so its ranges do not hide its own keys.
rocksdb::Status WriteIncomingTable(const Batch& batch, const rocksdb::Options& options,
                                   const std::string& path) {
  rocksdb::SstFileWriter writer(rocksdb::EnvOptions(), options, /*column_family=*/nullptr,
                                /*invalidate_page_cache=*/false);
  rocksdb::Status status = writer.Open(path);
  for (const auto& [begin, end] : batch.ranges()) {
    if (status.ok()) status = writer.DeleteRange(begin, end);
  }
  for (const auto& [key, value] : batch.borrowed()) {
    if (!status.ok()) break;
    status = value ? writer.Put(ToSlice(key), ToSlice(*value)) : writer.Delete(ToSlice(key));
  }
  return status.ok() ? writer.Finish() : status;
}

}  // namespace

bool IsWorthIngesting(const Batch& batch) {
  size_t blob_bytes = 0;
  for (const auto& [key, value] : batch.borrowed()) {
    if (value && value->size() >= kMinBlobBytes) blob_bytes += value->size();
  }
  return batch.borrowed_bytes() >= kLeastIngestedBytes && blob_bytes < batch.borrowed_bytes() / 2;
}

rocksdb::Status Ingest(const Batch& batch, rocksdb::DB& db, const rocksdb::Options& options,
                       FileSystem& fs) {
  // A leftover may be a second name of a live table, which the writer would overwrite.
  rocksdb::Status status = ToRocks(RemoveIncomingTable(fs, db.GetName()));
  const std::string path = IncomingTablePath(db.GetName());
  if (status.ok()) status = WriteIncomingTable(batch, options, path);
  rocksdb::IngestExternalFileOptions ingestion;
  ingestion.move_files = true;
  ingestion.write_global_seqno = false;  // the MANIFEST has it, and a table never changes
  ingesting = true;
  if (status.ok()) status = db.IngestExternalFile({path}, ingestion);
  ingesting = false;
  // The file is left after an error or a copy. If it stays, the next attempt reports that.
  RemoveIncomingTable(fs, db.GetName()).IgnoreError();
  return status;
}

bool IsKeptForIngestion(const std::string& path) { return ingesting && path.ends_with(".sst"); }

absl::Status RemoveIncomingTable(FileSystem& fs, const std::string& dir) {
  const std::string path = IncomingTablePath(dir);
  KDB_ASSIGN_OR_RETURN(const bool exists, fs.Exists(path));
  return exists ? fs.Remove(path) : absl::OkStatus();
}

}  // namespace kdb::rocks
