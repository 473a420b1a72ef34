#include "pkg/exec/keyspace/open_copies.h"

#include <fmt/format.h>

#include <string>
#include <utility>

#include "pkg/base/coding.h"
#include "pkg/base/damage.h"
#include "pkg/base/mutant.h"
#include "pkg/base/status.h"

namespace kdb::exec {
namespace {

std::string OpenCopiesKey(Partition partition) {
  std::string key;
  RecordPrefix(partition, RecordKind::kCopies, &key);
  return key;
}

}  // namespace

std::string EncodeOpenCopies(const OpenCopies& copies) {
  std::string bytes;
  for (const OpenCopy& copy : copies) {
    AppendVarint(bytes, copy.mark.id);
    AppendVarint(bytes, static_cast<uint64_t>(copy.mark.until_ms));
    AppendLengthPrefixed(bytes, EncodeGarbage(copy.pages));
  }
  return bytes;
}

bool DecodeOpenCopies(std::string_view bytes, OpenCopies* copies) {
  copies->clear();
  for (ByteReader in(bytes); !in.done();) {
    OpenCopy& copy = copies->emplace_back();
    copy.mark = {in.Varint(), static_cast<int64_t>(in.Varint())};
    if (!DecodeGarbage(in.LengthPrefixed(), &copy.pages) || !in.ok()) return false;
  }
  return true;
}

absl::StatusOr<OpenCopies> ReadOpenCopies(const storage::Reader& reader, Partition partition) {
  std::string bytes;
  OpenCopies copies;
  KDB_ASSIGN_OR_RETURN(const bool found, reader.Get(OpenCopiesKey(partition), &bytes));
  if (!found || DecodeOpenCopies(bytes, &copies)) return copies;
  return DamageError(fmt::format("the record of copies in slot {} is damaged", partition.slot));
}

void WriteOpenCopies(Environment& env, Partition partition, const OpenCopies& copies) {
  if (copies.empty()) return env.writer->Delete(OpenCopiesKey(partition));
  env.writer->Put(OpenCopiesKey(partition), EncodeOpenCopies(copies));
  env.expiries->SetGarbage(partition, true);
}

absl::StatusOr<bool> DiscardLapsedCopies(Environment& env, Partition partition) {
  KDB_ASSIGN_OR_RETURN(OpenCopies copies, ReadOpenCopies(env.reader, partition));
  OpenCopies left;
  for (OpenCopy& copy : copies) {
    if (copy.mark.until_ms > env.now_ms) {
      left.push_back(std::move(copy));
    } else if (const bool leaks = KDB_MUTANT(lapsed_copy_keeps_pages); !leaks) {
      KDB_RETURN_IF_ERROR(Discard(env, partition, copy.pages));
    }
  }
  if (left.size() < copies.size()) WriteOpenCopies(env, partition, left);
  return !left.empty();
}

}  // namespace kdb::exec
