// SETBIT GETBIT BITCOUNT BITPOS.
#include <bit>

#include "pkg/base/apply_levels.h"
#include "pkg/base/coding.h"
#include "pkg/exec/call.h"
#include "pkg/exec/types/bits.h"
#include "pkg/redis/parse_bits.h"

namespace kdb::exec {
namespace {

absl::Status SetBit(Call& call) {
  KDB_ASSIGN_OR_RETURN(const uint64_t offset,
                       redis::BitOffset(call.args[2], call.env.limits.max_value_bytes));
  if (call.args[3] != "0" && call.args[3] != "1") {
    return ReplyError(call, "ERR bit is not an integer or out of range");
  }
  Entry entry;
  KDB_RETURN_IF_ERROR(call.keys.FindForWrite(call.args[1], &entry));
  if (entry.found() && !entry.is_string()) return WrongType();
  KDB_ASSIGN_OR_RETURN(const std::string_view there, call.keys.Value(entry, offset / 8, 1));
  const bool before = BitAt(there, offset % 8), after = call.args[3] == "1";
  if (before != after || there.empty()) {
    std::string byte(there);
    GrowToBit(byte, 0);
    SetBitAt(byte, offset % 8, after);
    KDB_RETURN_IF_ERROR(call.keys.Patch(entry, offset / 8, byte));
  }
  call.reply.Integer(before ? 1 : 0);
  return absl::OkStatus();
}

absl::Status GetBit(Call& call) {
  KDB_ASSIGN_OR_RETURN(const uint64_t offset,
                       redis::BitOffset(call.args[2], ReadableBytes(call.env)));
  Entry entry;
  KDB_RETURN_IF_ERROR(call.keys.Find(call.args[1], &entry));
  if (entry.found() && !entry.is_string()) return WrongType();
  KDB_ASSIGN_OR_RETURN(const std::string_view byte, call.keys.Value(entry, offset / 8, 1));
  call.reply.Integer(BitAt(byte, offset % 8) ? 1 : 0);
  return absl::OkStatus();
}

// Bits from `begin` to before `end`, all inside the string.
struct Span {
  uint64_t begin = 0;
  uint64_t end = 0;
};

Span SpanOf(const redis::BitRange& range, size_t bytes) {
  const auto size = static_cast<int64_t>(range.in_bits ? bytes * 8 : bytes);
  const int64_t start = range.start < 0 ? std::max<int64_t>(0, size + range.start) : range.start;
  const int64_t end = range.end < 0 ? std::max<int64_t>(0, size + range.end) : range.end;
  const int64_t last = std::min(end, size - 1);
  if (start > last) return {};
  const uint64_t unit = range.in_bits ? 1 : 8;
  return {static_cast<uint64_t>(start) * unit, (static_cast<uint64_t>(last) + 1) * unit};
}

constexpr uint64_t kWordBits = 64;

bool HasWord(const Span& span, uint64_t at) { return at % 8 == 0 && span.end - at >= kWordBits; }

uint64_t WordAt(std::string_view bytes, uint64_t at) {
  return LoadLittle<uint64_t>(bytes.data() + at / 8);
}

int64_t CountBits(std::string_view bytes, const Span& span) {
  int64_t count = 0;
  for (uint64_t at = span.begin; at < span.end;) {
    const bool word = HasWord(span, at);
    count += word ? std::popcount(WordAt(bytes, at)) : BitAt(bytes, at);
    at += word ? kWordBits : 1;
  }
  return count;
}

// span.end: none is `wanted`.
uint64_t FindBit(std::string_view bytes, const Span& span, bool wanted) {
  const uint64_t none = wanted ? 0 : ~uint64_t{0};
  for (uint64_t at = span.begin; at < span.end;) {
    if (HasWord(span, at) && WordAt(bytes, at) == none) {
      at += kWordBits;
    } else if (BitAt(bytes, at) != wanted) {
      ++at;
    } else {
      return at;
    }
  }
  return span.end;
}

// Calls visit(bytes, span, first) for the span piece by piece, while it returns true: a piece's
// bytes, the part of the span in them, and the number of their first bit.
template <typename Visit>
absl::Status ForEachPiece(const Call& call, Entry& entry, const Span& span, Visit visit) {
  constexpr uint64_t kPieceBytes = 64 << 10;
  for (uint64_t at = span.begin; at < span.end;) {
    const uint64_t first = at / 8 / kPieceBytes * kPieceBytes;
    const uint64_t end = std::min(span.end, (first + kPieceBytes) * 8);
    const uint64_t begin = at / 8;
    KDB_ASSIGN_OR_RETURN(const std::string_view bytes,
                         call.keys.Value(entry, begin, (end + 7) / 8 - begin));
    if (!visit(bytes, Span{at - begin * 8, end - begin * 8}, begin * 8)) break;
    at = end;
  }
  return absl::OkStatus();
}

// Below kParityLevel, only the range of an existing string is judged, as in Redis 7.0.
absl::Status JudgeBeforeKey(const Call& call, const absl::StatusOr<redis::BitRange>& range) {
  return call.env.level >= kParityLevel ? range.status() : absl::OkStatus();
}

// Both ends before the string's beginning would become its first unit.
bool IsReversed(const redis::BitRange& range) {
  return range.start < 0 && range.end < 0 && range.start > range.end;
}

// Below kParityLevel, a reversed range may have any unit.
absl::StatusOr<redis::BitRange> RangeToCount(const Call& call) {
  const redis::ArgSpan args = call.args.subspan(2);
  if (call.env.level < kParityLevel && args.size() == 3) {
    absl::StatusOr<redis::BitRange> ends = redis::ParseBitCountRange(args.first(2));
    if (ends.ok() && IsReversed(*ends)) return ends;
  }
  return redis::ParseBitCountRange(args);
}

absl::Status BitCount(Call& call) {
  const absl::StatusOr<redis::BitRange> parsed = RangeToCount(call);
  KDB_RETURN_IF_ERROR(JudgeBeforeKey(call, parsed));
  Entry entry;
  KDB_RETURN_IF_ERROR(call.keys.Find(call.args[1], &entry));
  if (!entry.found()) {
    call.reply.Integer(0);
    return absl::OkStatus();
  }
  if (!entry.is_string()) return WrongType();
  KDB_ASSIGN_OR_RETURN(const redis::BitRange range, parsed);
  const Span span = IsReversed(range) ? Span() : SpanOf(range, entry.length());
  int64_t count = 0;
  auto add = [&count](std::string_view bytes, const Span& part, uint64_t /*first*/) {
    count += CountBits(bytes, part);
    return true;
  };
  KDB_RETURN_IF_ERROR(ForEachPiece(call, entry, span, add));
  call.reply.Integer(count);
  return absl::OkStatus();
}

absl::Status BitPos(Call& call) {
  KDB_ASSIGN_OR_RETURN(const int64_t bit, redis::IntegerArgument(call.args[2]));
  if (bit != 0 && bit != 1) return ReplyError(call, "ERR The bit argument must be 1 or 0.");
  const bool wanted = bit == 1;
  const absl::StatusOr<redis::BitRange> parsed = redis::ParseBitPosRange(call.args.subspan(3));
  KDB_RETURN_IF_ERROR(JudgeBeforeKey(call, parsed));
  Entry entry;
  KDB_RETURN_IF_ERROR(call.keys.Find(call.args[1], &entry));
  if (!entry.found()) {
    call.reply.Integer(wanted ? -1 : 0);
    return absl::OkStatus();
  }
  if (!entry.is_string()) return WrongType();
  KDB_ASSIGN_OR_RETURN(const redis::BitRange range, parsed);
  const Span span = SpanOf(range, entry.length());
  uint64_t found = span.end;
  auto find = [&](std::string_view bytes, const Span& part, uint64_t first) {
    const uint64_t at = FindBit(bytes, part, wanted);
    if (at < part.end) found = first + at;
    return at == part.end;
  };
  KDB_RETURN_IF_ERROR(ForEachPiece(call, entry, span, find));
  // Without an end the string goes on with zeros.
  const bool is_there = found < span.end || (!wanted && !range.has_end && span.begin < span.end);
  call.reply.Integer(is_there ? static_cast<int64_t>(found) : -1);
  return absl::OkStatus();
}

constexpr ExecutorRow kBitmapRows[] = {
    {"setbit", SetBit}, {"getbit", GetBit}, {"bitcount", BitCount}, {"bitpos", BitPos}};

}  // namespace

std::span<const ExecutorRow> BitmapExecutors() { return kBitmapRows; }

}  // namespace kdb::exec
