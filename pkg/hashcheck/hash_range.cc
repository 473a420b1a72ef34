#include "pkg/hashcheck/hash_range.h"

#include "pkg/base/coding.h"
#include "pkg/base/damage.h"
#include "pkg/base/status.h"

namespace kdb::hashcheck {
namespace {

constexpr uint8_t kRangeVersion = 2;  // a body of 1 is the check that only reports

}  // namespace

std::string EncodeHashRange(const HashRange& range) {
  std::string out;
  AppendLittle(out, kRangeVersion);
  AppendVarint(out, range.bytes);
  AppendLengthPrefixed(out, range.start);
  return out;
}

std::optional<HashRange> DecodeHashRange(std::string_view bytes) {
  ByteReader in(bytes);
  if (in.Little<uint8_t>() != kRangeVersion) return std::nullopt;
  HashRange range;
  range.bytes = in.Varint();
  range.start = in.LengthPrefixed();
  if (!in.done() || range.start.size() > kMaxRangeStartBytes) return std::nullopt;
  return range;
}

absl::StatusOr<HashRange> ReadHashRange(const storage::Reader& state) {
  std::string bytes;
  KDB_ASSIGN_OR_RETURN(const bool found, state.Get(kHashRangeKey, &bytes));
  if (!found) return HashRange();
  if (const std::optional<HashRange> range = DecodeHashRange(bytes)) return *range;
  return BadRecord("the range of the hash check", bytes, kRangeVersion);
}

}  // namespace kdb::hashcheck
