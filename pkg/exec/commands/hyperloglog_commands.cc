// PFADD PFCOUNT PFMERGE.
#include "pkg/exec/budget.h"
#include "pkg/exec/call.h"
#include "pkg/exec/types/hyperloglog.h"

namespace kdb::exec {
namespace {

// The price of one pass over all registers.
constexpr int64_t kStepsPerSketch = 1'500;

absl::Status ReplyCorruptSketch(Call& call) {
  return ReplyError(call, "INVALIDOBJ Corrupted HLL object detected");
}

// Returns the key's bytes, which pass HyperLogLog::IsOne. They are empty if the key is missing.
absl::StatusOr<std::string_view> FindSketch(Call& call, std::string_view key, Entry* entry) {
  call.keys.work().Spend(kStepsPerSketch);
  KDB_RETURN_IF_ERROR(redis::Writes(call.command) ? call.keys.FindForWrite(key, entry)
                                                  : call.keys.Find(key, entry));
  if (!entry->found()) return std::string_view();
  if (!entry->is_string()) return WrongType();
  KDB_ASSIGN_OR_RETURN(const std::string_view bytes,
                       call.keys.Value(*entry, 0, HyperLogLog::kMaxBytes + 1));
  if (HyperLogLog::IsOne(bytes)) return bytes;
  return ClientError("WRONGTYPE Key is not a valid HyperLogLog string value.");
}

// False: one of the keys is damaged.
absl::StatusOr<bool> MergeSketches(Call& call, redis::ArgSpan keys, HyperLogLog& sketch) {
  Entry entry;
  for (const std::string_view key : keys) {
    KDB_ASSIGN_OR_RETURN(const std::string_view bytes, FindSketch(call, key, &entry));
    if (entry.found() && !sketch.Merge(bytes)) return false;
  }
  return true;
}

// Returns whether `add` has changed a register for any of PFADD's elements.
bool AddSketchElements(Call& call, absl::FunctionRef<bool(std::string_view)> add) {
  bool changed = false;
  for (const std::string_view element : call.args.subspan(2)) {
    call.keys.work().Spend(kStepsPerElement + std::ssize(element) / kBytesReadPerStep);
    changed |= add(element);
  }
  return changed;
}

absl::Status StoreAddedSketch(Call& call, Entry& entry, std::string_view bytes) {
  call.keys.work().Spend(kStepsPerSketch);
  call.keys.StoreKeepingExpiry(entry, bytes);
  return call.ReplyInteger(1);
}

absl::Status PfAdd(Call& call) {
  Entry entry;
  KDB_ASSIGN_OR_RETURN(const std::string_view bytes, FindSketch(call, call.args[1], &entry));
  if (entry.found() && call.args.size() == 2) return call.ReplyInteger(0);
  if (entry.found() && HyperLogLog::IsDense(bytes)) {
    std::string dense(bytes);
    const bool changed = AddSketchElements(call, [&dense](std::string_view element) {
      return HyperLogLog::AddToDense(dense, element);
    });
    return changed ? StoreAddedSketch(call, entry, dense) : call.ReplyInteger(0);
  }
  HyperLogLog sketch;
  if (entry.found() && !sketch.Merge(bytes)) return ReplyCorruptSketch(call);
  const bool changed =
      AddSketchElements(call, [&sketch](std::string_view element) { return sketch.Add(element); });
  if (entry.found() && !changed) return call.ReplyInteger(0);
  return StoreAddedSketch(call, entry, sketch.Encode());
}

// Redis stores the count in the value. Here the command is a read, and does not go through the log.
absl::Status PfCount(Call& call) {
  HyperLogLog sketch;
  Entry entry;
  for (const std::string_view key : call.args.subspan(1)) {
    KDB_ASSIGN_OR_RETURN(const std::string_view bytes, FindSketch(call, key, &entry));
    if (!entry.found()) continue;
    const std::optional<int64_t> cached = HyperLogLog::CachedCount(bytes);
    if (cached && call.args.size() == 2) return call.ReplyInteger(*cached);
    if (call.args.size() == 2 && HyperLogLog::IsDense(bytes)) {
      call.keys.work().Spend(kStepsPerSketch);
      return call.ReplyInteger(HyperLogLog::CountDense(bytes));
    }
    if (!sketch.Merge(bytes)) return ReplyCorruptSketch(call);
  }
  call.keys.work().Spend(kStepsPerSketch);
  return call.ReplyInteger(sketch.Count());
}

absl::Status PfMerge(Call& call) {
  HyperLogLog sketch;
  Entry target;
  KDB_ASSIGN_OR_RETURN(const std::string_view bytes, FindSketch(call, call.args[1], &target));
  if (target.found() && !sketch.Merge(bytes)) return ReplyCorruptSketch(call);
  KDB_ASSIGN_OR_RETURN(const bool intact, MergeSketches(call, call.args.subspan(2), sketch));
  if (!intact) return ReplyCorruptSketch(call);
  call.keys.work().Spend(kStepsPerSketch);
  call.keys.StoreKeepingExpiry(target, sketch.Encode());
  return call.ReplyOk();
}

constexpr ExecutorRow kHyperLogLogRows[] = {
    {"pfadd", PfAdd}, {"pfcount", PfCount}, {"pfmerge", PfMerge}};

}  // namespace

std::span<const ExecutorRow> HyperLogLogExecutors() { return kHyperLogLogRows; }

}  // namespace kdb::exec
