// Guesses the fastest way for a script from its last calls. A wrong guess only costs time.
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
// A script that has needed another group goes straight to rounds for a pause of its own. That pause
// doubles if the next call strays too, and halves if it stays.
//
// Not thread-safe. When it is full it forgets everything.
class ScriptHints {
 public:
  static constexpr uint32_t kPriceOfFailure = 8;
  static constexpr uint32_t kMaxCredit = 32;
  static constexpr uint32_t kMostCallsInRounds = 255;
  static constexpr uint32_t kMemoryOfMiss = 16'384;
  static constexpr size_t kMaxScripts = 4096;

  explicit ScriptHints(const TryPauses& pauses) : pauses_(pauses) {}

  // Counts a call, and returns whether to try it.
  bool Admit(uint64_t script);
  void NoteSuccess(uint64_t script);
  void NoteFailure(uint64_t script);
  // A round had to run the script again, for records that it lacked.
  void NoteMissed(uint64_t script) { RecordOf(script, pauses_.first).missed = kMemoryOfMiss; }
  bool HasMissed(uint64_t script);

  // These take an id from ScriptUseOf. The first counts a call.
  bool Borrows(uint64_t use);
  void NoteStrayed(uint64_t use);
  void NoteStayed(uint64_t use);

  size_t scripts() const { return records_.size(); }

 private:
  struct Record {
    uint32_t credit = 0;
    uint32_t pause = 0;
    uint32_t skips = 0;   // calls that are left of the pause
    uint32_t missed = 0;  // calls of HasMissed that still say yes
  };

  Record& RecordOf(uint64_t id, uint32_t first_pause);

  const TryPauses pauses_;
  absl::flat_hash_map<uint64_t, Record> records_;
};

}  // namespace kdb::routing
