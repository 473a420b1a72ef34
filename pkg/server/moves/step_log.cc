#include "pkg/server/moves/step_log.h"

#include <algorithm>

#include "pkg/base/mutant.h"

namespace kdb::server {
namespace {

constexpr std::chrono::microseconds kFirstVisibilityPause{100};
constexpr std::chrono::microseconds kLongestVisibilityPause{20'000};

}  // namespace

void StepLog::Log(const kv::MoveStep& step, Done done) {
  const bool freezes = step.kind == kv::MoveStep::Kind::kFreeze;
  auto on_result = lifetime_.Guard(
      [this, freezes, done = std::move(done)](const absl::StatusOr<Payload>& bytes) mutable {
        if (!bytes.ok()) return done(absl::UnavailableError(bytes.status().message()));
        const absl::StatusOr<kv::StepResult> result = kv::DecodeStepResult(bytes->view());
        if (!result.ok()) return done(result.status());
        if (freezes && result->accepted && KDB_MUTANT(last_pass_before_freeze_visible)) {
          return done(result->index);
        }
        AwaitVisible(*result, kFirstVisibilityPause, std::move(done));
      });
  source_.ProposeStep(step, [&executor = executor_, on_result = std::move(on_result)](
                                absl::StatusOr<Payload> bytes) mutable {
    executor.Post([on_result = std::move(on_result), bytes = std::move(bytes)]() mutable {
      on_result(bytes);
    });
  });
}

// An entry is answered before the engine has it, or the writes before it. The engine's write
// follows at once, so this seldom looks twice.
void StepLog::AwaitVisible(kv::StepResult result, std::chrono::microseconds pause, Done done) {
  if (source_.state().applied_index() >= result.index) {
    if (result.accepted) return done(result.index);
    return done(absl::FailedPreconditionError("the slots have changed meanwhile"));
  }
  executor_.PostAfter(
      pause, lifetime_.Guard([this, result, pause, done = std::move(done)]() mutable {
        AwaitVisible(result, std::min(2 * pause, kLongestVisibilityPause), std::move(done));
      }));
}

}  // namespace kdb::server
