#include "pkg/testing/sim/log_end/log_end.h"

#include <fmt/format.h>

#include <string_view>
#include <vector>

#include "pkg/base/status.h"
#include "pkg/wal/format.h"

namespace kdb::sim {
namespace {

absl::StatusOr<std::vector<std::string>> SegmentNames(FileSystem& fs, const std::string& dir) {
  KDB_ASSIGN_OR_RETURN(std::vector<std::string> names, fs.List(dir));
  std::erase_if(names, [](const std::string& name) { return !name.ends_with(".wal"); });
  if (names.empty()) return absl::NotFoundError(dir + " has no segment");
  return names;
}

}  // namespace

absl::StatusOr<LogPlace> FindLogEnd(FileSystem& fs, const std::string& dir, bool whole_segment) {
  KDB_ASSIGN_OR_RETURN(const std::vector<std::string> names, SegmentNames(fs, dir));
  LogPlace place{.segment = names.back()};
  if (whole_segment) return place;
  KDB_ASSIGN_OR_RETURN(const std::string bytes, ReadFile(fs, dir + "/" + place.segment));
  KDB_ASSIGN_OR_RETURN(const wal::SegmentHeader header, wal::DecodeSegmentHeader(bytes));
  const wal::RecordCodec codec(header);
  wal::RecordHeader record;
  for (uint64_t at = wal::kFirstRecord;
       codec.ParseHeader(std::string_view(bytes).substr(at), at, bytes.size(), &record);
       at += wal::RecordBytes(record.body_bytes)) {
    if (record.type == wal::RecordType::kEntry) place.offset = at / wal::kBlock * wal::kBlock;
  }
  return place;
}

absl::Status LoseLogFrom(FileSystem& fs, const std::string& dir, const LogPlace& place) {
  KDB_ASSIGN_OR_RETURN(const std::vector<std::string> names, SegmentNames(fs, dir));
  for (const std::string& name : names) {
    if (name < place.segment) continue;
    const std::string path = fmt::format("{}/{}", dir, name);
    if (name > place.segment || place.offset == 0) {
      KDB_RETURN_IF_ERROR(fs.Remove(path));
      continue;
    }
    KDB_ASSIGN_OR_RETURN(const auto file, fs.Open(path, OpenMode::kReadWrite));
    KDB_ASSIGN_OR_RETURN(const uint64_t size, file->Size());
    KDB_RETURN_IF_ERROR(file->WriteAt(place.offset, std::string(size - place.offset, '\0')));
    KDB_RETURN_IF_ERROR(file->Sync());
  }
  return fs.SyncDir(dir);
}

}  // namespace kdb::sim
