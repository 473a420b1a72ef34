// BITFIELD BITFIELD_RO.
#include <algorithm>
#include <optional>

#include "pkg/exec/call.h"
#include "pkg/exec/types/bits.h"
#include "pkg/redis/parse_bits.h"

namespace kdb::exec {
namespace {

using FieldStep = redis::BitFieldStep;
using Steps = std::vector<FieldStep>;
// Holds every integer of up to 64 bits, and the sum of two.
using Wide = __int128;

bool Writes(const FieldStep& step) { return step.kind != FieldStep::Kind::kGet; }

// The integer that the lowest bits of `bits` mean.
Wide Interpret(const FieldStep& step, uint64_t bits) {
  const Wide value = static_cast<Wide>(bits) & ((Wide{1} << step.width) - 1);
  const bool negative = step.is_signed && (value >> (step.width - 1)) != 0;
  return negative ? value - (Wide{1} << step.width) : value;
}

Wide Load(std::string_view value, const FieldStep& step) {
  uint64_t bits = 0;
  for (unsigned i = 0; i < step.width; ++i) bits = bits << 1 | BitAt(value, step.offset + i);
  return Interpret(step, bits);
}

void Store(std::string& value, const FieldStep& step, Wide integer) {
  for (unsigned i = 0; i < step.width; ++i) {
    SetBitAt(value, step.offset + i, (integer >> (step.width - 1 - i) & 1) != 0);
  }
}

// What is to be stored for `wanted`; nullopt: nothing, for it does not fit.
std::optional<Wide> Fit(const FieldStep& step, Wide wanted) {
  const Wide count = Wide{1} << step.width;
  const Wide min = step.is_signed ? -count / 2 : 0;
  const Wide max = min + count - 1;
  if (wanted >= min && wanted <= max) return wanted;
  switch (step.overflow) {
    case FieldStep::Overflow::kWrap:
      return Interpret(step, static_cast<uint64_t>(wanted));
    case FieldStep::Overflow::kSaturate:
      return wanted < min ? min : max;
    case FieldStep::Overflow::kFail:
      break;
  }
  return std::nullopt;
}

// What SET is to store: a negative number is a large one without a sign, as in Redis.
Wide Operand(const FieldStep& step) {
  return step.is_signed ? Wide{step.operand} : Wide{static_cast<uint64_t>(step.operand)};
}

// Runs a step that writes, and replies. False: nothing was stored.
bool Change(Call& call, std::string& value, const FieldStep& step) {
  const Wide before = Load(value, step);
  const bool sets = step.kind == FieldStep::Kind::kSet;
  const std::optional<Wide> after = Fit(step, sets ? Operand(step) : before + step.operand);
  if (!after) {
    call.reply.Null();
    return false;
  }
  Store(value, step, *after);
  call.reply.Integer(static_cast<int64_t>(sets ? before : *after));
  return true;
}

// The bytes of the string that the steps are about.
struct Window {
  size_t begin = 0;
  size_t count = 0;
};

// Counts the steps' offsets from the window's beginning on.
Window MoveToWindow(Steps& steps) {
  if (steps.empty()) return {};
  size_t begin = SIZE_MAX, end = 0;
  for (const FieldStep& step : steps) {
    begin = std::min<size_t>(begin, step.offset / 8);
    end = std::max<size_t>(end, (step.offset + step.width + 7) / 8);
  }
  for (FieldStep& step : steps) step.offset -= begin * 8;
  return {begin, end - begin};
}

void Reply(Call& call, std::string_view value, const Steps& steps) {
  call.reply.Array(steps.size());
  for (const FieldStep& step : steps) call.reply.Integer(static_cast<int64_t>(Load(value, step)));
}

absl::Status ReadFields(Call& call, Steps steps) {
  Entry entry;
  KDB_RETURN_IF_ERROR(call.keys.Find(call.args[1], &entry));
  if (entry.found() && !entry.is_string()) return WrongType();
  const Window window = MoveToWindow(steps);
  KDB_ASSIGN_OR_RETURN(const std::string_view value,
                       call.keys.Value(entry, window.begin, window.count));
  Reply(call, value, steps);
  return absl::OkStatus();
}

// The string has all fields that are written, from the beginning on and even if none fits.
absl::Status WriteFields(Call& call, Steps steps) {
  Entry entry;
  KDB_RETURN_IF_ERROR(call.keys.FindForWrite(call.args[1], &entry));
  if (entry.found() && !entry.is_string()) return WrongType();
  const Window window = MoveToWindow(steps);
  KDB_ASSIGN_OR_RETURN(const std::string_view there,
                       call.keys.Value(entry, window.begin, window.count));
  std::string value(there);
  const size_t size = value.size();
  for (const FieldStep& step : steps) {
    if (Writes(step)) GrowToBit(value, step.offset + step.width - 1);
  }
  bool changed = value.size() > size;
  call.reply.Array(steps.size());
  for (const FieldStep& step : steps) {
    if (Writes(step)) {
      changed |= Change(call, value, step);
    } else {
      call.reply.Integer(static_cast<int64_t>(Load(value, step)));
    }
  }
  return changed ? call.keys.Patch(entry, window.begin, value) : absl::OkStatus();
}

absl::Status BitField(Call& call) {
  KDB_ASSIGN_OR_RETURN(
      const Steps steps,
      redis::ParseBitField(call.args, call.env.limits.max_value_bytes, ReadableBytes(call.env)));
  if (std::none_of(steps.begin(), steps.end(), Writes)) return ReadFields(call, steps);
  if (!redis::Writes(call.command)) {
    return ReplyError(call, "ERR BITFIELD_RO only supports the GET subcommand");
  }
  return WriteFields(call, steps);
}

constexpr ExecutorRow kBitFieldRows[] = {{"bitfield", BitField}, {"bitfield_ro", BitField}};

}  // namespace

std::span<const ExecutorRow> BitFieldExecutors() { return kBitFieldRows; }

}  // namespace kdb::exec
