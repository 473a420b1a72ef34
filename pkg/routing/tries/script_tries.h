// Decides which calls of a script are tried as reads, from the outcomes of its last tries.
#pragma once

#include <cstddef>
#include <cstdint>

#include "absl/container/flat_hash_map.h"

namespace kdb::routing {

// Counts the calls that go straight to the log between two tries of a script without credit.
struct TryPauses {
  uint32_t first = 8;  // also before a new script's first try
  uint32_t longest = 1024;
};

// A successful try earns its script one credit, and a failed one costs kPriceOfFailure. A script
// that cannot afford a failure gets one try at a time. Each failure then doubles its pause.
//
// Not thread-safe. When it is full it forgets everything, which only costs time.
class ScriptTries {
 public:
  static constexpr uint32_t kPriceOfFailure = 8;
  static constexpr uint32_t kMaxCredit = 32;
  static constexpr size_t kMaxScripts = 4096;

  explicit ScriptTries(const TryPauses& pauses) : pauses_(pauses) {}

  // Counts a call, and returns whether to try it.
  bool Admit(uint64_t script);
  void NoteSuccess(uint64_t script);
  void NoteFailure(uint64_t script);

  size_t scripts() const { return records_.size(); }

 private:
  struct Record {
    uint32_t credit = 0;
    uint32_t pause = 0;
    uint32_t skips = 0;  // calls that are left of the pause
  };

  Record& RecordOf(uint64_t script);

  const TryPauses pauses_;
  absl::flat_hash_map<uint64_t, Record> records_;
};

}  // namespace kdb::routing
