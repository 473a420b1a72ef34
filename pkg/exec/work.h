// Meters what one command does with collections: its steps and its memory. Both are counted, never
// measured, so every replica stops a command at the same point.
#pragma once

#include <cstdint>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/exec/executor.h"

namespace kdb::exec {

// Prices in the steps of scripts. They belong to the apply level.
inline constexpr int64_t kStepsPerPage = 200;  // read or written; and one for 16 of its bytes
inline constexpr int64_t kStepsPerSearch = 60;
inline constexpr int64_t kStepsPerElement = 10;  // visited, or compared in a sort

enum class PageUse : uint8_t { kRead, kChange };

// Ends a command in the middle. Execute catches it, so it never leaves this package. Collections
// write only when they are saved, and so nothing is half written.
struct Interruption {
  enum class Cause : uint8_t { kSteps, kMemory, kWideWrite, kReply, kLate, kCopy, kEngine };
  Cause cause;
  absl::Status status = absl::OkStatus();  // for kEngine
};

// Not thread-safe. Its functions throw an Interruption at a limit.
class Work {
 public:
  explicit Work(Environment& env) : env_(env) {}

  Environment& env() const { return env_; }
  int64_t steps() const { return steps_; }
  // From now on it only counts, and throws only the errors of the engine.
  void LiftLimits() { bounded_ = false; }

  void Spend(int64_t steps) {
    steps_ += steps;
    if (steps_ > checked_until_) Check();
  }
  void SpendOnPage(size_t bytes);
  // These two are for trees. A script pays less for a page that it has used before.
  void SpendOnPage(PageUse use, PagePool::Id page, size_t bytes);
  void SpendOnSearch();
  // Counts memory that the command keeps until it ends. Environment::max_op_bytes bounds it.
  void Hold(size_t bytes);
  // Refuses a command at once that would have to hold this much more.
  void Expect(size_t bytes) const;
  // Counts pages that were only read, and can be let go.
  void Cache(size_t bytes);
  void Uncache(size_t bytes) { cached_ -= bytes; }
  size_t held() const { return held_; }
  size_t cached() const { return cached_; }

  [[noreturn]] static void Fail(absl::Status engine_error);

 private:
  void Check();

  Environment& env_;
  int64_t steps_ = 0;
  int64_t checked_until_ = 0;
  size_t held_ = 0;
  size_t cached_ = 0;
  bool bounded_ = true;
};

// Runs one item of a logged step, and returns an error of the engine as a status. False: a limit
// has interrupted it, which cannot happen with Environment::background.
absl::StatusOr<bool> RunStep(const Environment& env, absl::FunctionRef<absl::Status()> item);

}  // namespace kdb::exec
