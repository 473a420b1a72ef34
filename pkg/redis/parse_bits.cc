#include "pkg/redis/parse_bits.h"

#include <optional>

#include "pkg/base/apply_levels.h"
#include "pkg/base/status.h"

namespace kdb::redis {
namespace {

using Step = BitFieldStep;

absl::Status BadOffset() { return ClientError("ERR bit offset is not an integer or out of range"); }

absl::Status TakeUnit(std::string_view unit, BitRange* range) {
  range->in_bits = EqualsIgnoreCase(unit, "BIT");
  return range->in_bits || EqualsIgnoreCase(unit, "BYTE") ? absl::OkStatus() : SyntaxError();
}

// "i8", "u63".
absl::Status ParseType(std::string_view text, Step* step) {
  const std::optional<int64_t> width = text.empty() ? std::nullopt : ParseInteger(text.substr(1));
  const bool is_signed = text.starts_with('i');
  if (!width || (!is_signed && !text.starts_with('u')) || *width < 1 ||
      *width > (is_signed ? 64 : 63)) {
    return ClientError(
        "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but "
        "i64 is.");
  }
  step->is_signed = is_signed;
  step->width = static_cast<unsigned>(*width);
  return absl::OkStatus();
}

// "100", or "#3": three times the width.
absl::Status ParseOffset(std::string_view text, size_t max_bytes, Step* step) {
  const bool in_widths = text.starts_with('#');
  std::optional<int64_t> offset = ParseInteger(text.substr(in_widths ? 1 : 0));
  if (!offset || *offset < 0) return BadOffset();
  if (in_widths && __builtin_mul_overflow(*offset, step->width, &*offset)) return BadOffset();
  step->offset = static_cast<uint64_t>(*offset);
  const uint64_t last = step->offset + (step->kind == Step::Kind::kGet ? 0 : step->width - 1);
  return last / 8 < max_bytes ? absl::OkStatus() : BadOffset();
}

absl::StatusOr<Step::Overflow> ParseOverflow(std::string_view text) {
  if (EqualsIgnoreCase(text, "WRAP")) return Step::Overflow::kWrap;
  if (EqualsIgnoreCase(text, "SAT")) return Step::Overflow::kSaturate;
  if (EqualsIgnoreCase(text, "FAIL")) return Step::Overflow::kFail;
  return ClientError("ERR Invalid OVERFLOW type specified");
}

std::optional<Step::Kind> KindOf(std::string_view name) {
  if (EqualsIgnoreCase(name, "GET")) return Step::Kind::kGet;
  if (EqualsIgnoreCase(name, "SET")) return Step::Kind::kSet;
  if (EqualsIgnoreCase(name, "INCRBY")) return Step::Kind::kIncrBy;
  return std::nullopt;
}

// Takes the step that begins at args[*i], and leaves *i behind it.
absl::StatusOr<Step> TakeStep(ArgSpan args, size_t max_bytes, size_t max_read_bytes, size_t* i) {
  const std::optional<Step::Kind> kind = KindOf(args[*i]);
  const size_t size = kind == Step::Kind::kGet ? 3 : 4;
  if (!kind || args.size() - *i < size) return SyntaxError();
  Step step;
  step.kind = *kind;
  KDB_RETURN_IF_ERROR(ParseType(args[*i + 1], &step));
  if (*kind == Step::Kind::kGet) max_bytes = max_read_bytes;
  KDB_RETURN_IF_ERROR(ParseOffset(args[*i + 2], max_bytes, &step));
  if (*kind != Step::Kind::kGet) {
    KDB_ASSIGN_OR_RETURN(step.operand, IntegerArgument(args[*i + 3]));
  }
  *i += size;
  return step;
}

}  // namespace

absl::StatusOr<uint64_t> BitOffset(std::string_view text, size_t max_bytes) {
  const std::optional<int64_t> offset = ParseInteger(text);
  if (!offset || *offset < 0) return BadOffset();
  const auto bit = static_cast<uint64_t>(*offset);
  if (bit / 8 >= max_bytes) return BadOffset();
  return bit;
}

absl::StatusOr<BitOperation> ParseBitOperation(std::string_view name, uint32_t level) {
  constexpr std::string_view kNames[] = {"AND",  "OR",    "XOR",   "NOT",
                                         "DIFF", "DIFF1", "ANDOR", "ONE"};
  for (size_t i = 0; i < std::size(kNames); ++i) {
    const auto operation = static_cast<BitOperation>(i);
    const bool known = operation < BitOperation::kDiff || level >= kHoldLevel;
    if (known && EqualsIgnoreCase(name, kNames[i])) return operation;
  }
  return SyntaxError();
}

absl::StatusOr<BitRange> ParseBitCountRange(ArgSpan args) {
  BitRange range;
  if (args.empty()) return range;
  if (args.size() != 2 && args.size() != 3) return SyntaxError();
  KDB_ASSIGN_OR_RETURN(range.start, IntegerArgument(args[0]));
  KDB_ASSIGN_OR_RETURN(range.end, IntegerArgument(args[1]));
  range.has_end = true;
  if (args.size() == 3) KDB_RETURN_IF_ERROR(TakeUnit(args[2], &range));
  return range;
}

// The unit is judged before the end.
absl::StatusOr<BitRange> ParseBitPosRange(ArgSpan args) {
  BitRange range;
  if (args.empty()) return range;
  if (args.size() > 3) return SyntaxError();
  KDB_ASSIGN_OR_RETURN(range.start, IntegerArgument(args[0]));
  if (args.size() == 3) KDB_RETURN_IF_ERROR(TakeUnit(args[2], &range));
  range.has_end = args.size() > 1;
  if (range.has_end) {
    KDB_ASSIGN_OR_RETURN(range.end, IntegerArgument(args[1]));
  }
  return range;
}

absl::StatusOr<std::vector<BitFieldStep>> ParseBitField(ArgSpan args, size_t max_bytes,
                                                        size_t max_read_bytes) {
  std::vector<Step> steps;
  Step::Overflow overflow = Step::Overflow::kWrap;
  for (size_t i = 2; i < args.size();) {
    if (EqualsIgnoreCase(args[i], "OVERFLOW") && i + 1 < args.size()) {
      KDB_ASSIGN_OR_RETURN(overflow, ParseOverflow(args[i + 1]));
      i += 2;
      continue;
    }
    KDB_ASSIGN_OR_RETURN(Step step, TakeStep(args, max_bytes, max_read_bytes, &i));
    step.overflow = overflow;
    steps.push_back(step);
  }
  return steps;
}

}  // namespace kdb::redis
