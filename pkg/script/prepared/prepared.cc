#include "pkg/script/prepared/prepared.h"

#include "pkg/script/shared.h"
#include "pkg/script/vm.h"

namespace kdb::script {
namespace {

constexpr size_t kPreparedChunkBytes = 8 << 10;
constexpr size_t kBytesOfPrepared = 2 << 10;

// An estimate from above, with room for vectors that have just grown. It uses no sizeof, because
// that differs between standard libraries.
size_t BytesOfPrototype(const Prototype& prototype) {
  size_t bytes = 256 + 24 * prototype.code.size() + 48 * prototype.names.size() +
                 4 * prototype.upvalues.size();
  for (const Constant& constant : prototype.constants) bytes += 112 + constant.text.size();
  for (const auto& function : prototype.functions) bytes += BytesOfPrototype(*function);
  return bytes;
}

}  // namespace

Prepared::Prepared(const Limits& limits, uint32_t apply_level)
    : meter_(limits.steps, apply_level),
      heap_(meter_, &SharedLibraries(apply_level).heap, limits.memory_bytes, kPreparedChunkBytes) {}

void Prepared::Finish(Vm& vm, const Program& program, const Value& entry) {
  vm.Push(entry);
  vm.LoadInnerFunctions();
  if (entry.is_table()) vm.CollectGarbage();  // calls do not pay for the top level's garbage
  heap_.ReserveFreeBlocks();                  // a run cannot use them
  heap_.MarkForever();
  meter_.Spend(0);
  entry_ = entry;
  bytes_ =
      kBytesOfPrepared + heap_.footprint() + program.source.size() + BytesOfPrototype(program.main);
}

}  // namespace kdb::script
