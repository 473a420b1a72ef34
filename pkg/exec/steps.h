// Commands that take several log entries for a large key (FORMAT.md, "Steps"). The proxy sends such
// a command again with a cursor, and other clients' commands run in between.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "pkg/exec/work.h"

namespace kdb::exec {

class Keyspace;  // keyspace.h

struct Step {
  std::string_view cursor = {};  // `next` of the step before; empty in the first step
  std::string next = {};         // the command sets it if it is not finished
};

// Whether the command has done the work of `steps` steps. Always false if it cannot run in steps.
bool StepIsFull(const Work& work, int64_t steps = 1);

// The error for a cursor that no step has written.
absl::Status BadCursor();

// Decides where a removal pauses, and counts its elements over all steps. Not thread-safe.
class Removal {
 public:
  // Reads the command's cursor, if it has one. `keys` outlives the removal.
  static absl::StatusOr<Removal> Open(Keyspace& keys, std::string_view key);

  bool continues() const { return generation_ != 0; }
  // The key was deleted or replaced after the last step. That ends the removal.
  bool lost_value() const { return lost_value_; }
  // The `place` of the last Pause.
  std::string_view place() const { return place_; }
  uint64_t removed() const { return removed_; }

  // Calls `remove_one` for each of `elements`, until the step is full. Returns how many are left.
  uint64_t Run(uint64_t generation, uint64_t elements, absl::FunctionRef<void()> remove_one);
  // Asks for another step. `place` tells it where to go on.
  void Pause(std::string_view place) const;

 private:
  explicit Removal(const Work& work) : work_(work) {}

  const Work& work_;
  uint64_t generation_ = 0;  // of the tree that it shortens
  bool lost_value_ = false;
  uint64_t removed_ = 0;
  std::string_view place_;
};

}  // namespace kdb::exec
