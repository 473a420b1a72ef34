#include "pkg/snapshot/engine_copy.h"

#include <fmt/format.h>

#include <memory>
#include <utility>

#include "pkg/base/status.h"
#include "pkg/storage/system_record.h"

namespace kdb::snapshot {
namespace {

absl::Status CheckEntry(const storage::Copy& copy, const std::string& dir,
                        const raftpb::SnapshotMeta& meta) {
  KDB_ASSIGN_OR_RETURN(storage::SystemRecord record, storage::ReadSystemRecord(copy));
  if (record.applied_index == meta.index() && record.applied_term == meta.term()) {
    return absl::OkStatus();
  }
  return absl::DataLossError(
      fmt::format("{} holds the state as of entry {} in term {}, not entry {} in term {}", dir,
                  record.applied_index, record.applied_term, meta.index(), meta.term()));
}

Verification VerifyUnlessMatched(const storage::Engine& engine, const std::string& dir,
                                 const raftpb::SnapshotMeta& meta, storage::FileChecksums matched) {
  return [&engine, dir, meta, matched = std::move(matched),
          copy = std::unique_ptr<storage::Copy>()]() mutable -> absl::StatusOr<bool> {
    bool last = false;
    if (copy == nullptr) {
      KDB_ASSIGN_OR_RETURN(copy, engine.OpenCopy(dir));
      KDB_ASSIGN_OR_RETURN(const storage::FileChecksums noted, copy->Checksums());
      last = !matched.empty() && matched == noted;
    }
    if (!last) {
      KDB_ASSIGN_OR_RETURN(last, copy->VerifyNext());
    }
    if (last) KDB_RETURN_IF_ERROR(CheckEntry(*copy, dir, meta));
    return last;
  };
}

}  // namespace

absl::StatusOr<raftpb::SnapshotMeta> CopyEngine(storage::Engine& engine, const std::string& dir) {
  KDB_RETURN_IF_ERROR(engine.Checkpoint(dir));
  // Entries are applied meanwhile: only the copy itself knows how far it goes.
  KDB_ASSIGN_OR_RETURN(auto copy, engine.OpenCopy(dir));
  KDB_ASSIGN_OR_RETURN(storage::SystemRecord record, storage::ReadSystemRecord(*copy));
  raftpb::SnapshotMeta meta;
  meta.set_index(record.applied_index);
  meta.set_term(record.applied_term);
  return meta;
}

absl::StatusOr<storage::FileChecksums> ChecksumsOfCopy(const storage::Engine& engine,
                                                       const std::string& dir) {
  KDB_ASSIGN_OR_RETURN(const auto copy, engine.OpenCopy(dir));
  return copy->Checksums();
}

Verification VerifyCopy(const storage::Engine& engine, const std::string& dir,
                        const raftpb::SnapshotMeta& meta) {
  return VerifyUnlessMatched(engine, dir, meta, {});
}

Verification VerifyStagedCopy(const storage::Engine& engine, const std::string& dir,
                              const Manifest& manifest) {
  storage::FileChecksums matched;
  for (const raftpb::SnapshotFile& file : manifest.files()) {
    if (file.has_crc32c()) matched[file.name()] = file.crc32c();
  }
  return VerifyUnlessMatched(engine, dir, manifest.meta(), std::move(matched));
}

}  // namespace kdb::snapshot
