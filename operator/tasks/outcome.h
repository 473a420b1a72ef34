// How a task of a reconcile pass ends.
#pragma once

#include <chrono>
#include <string>
#include <utility>

#include "absl/status/status.h"

namespace kdb::tasks {

// The reason while slots move although the number of groups is as specified.
inline constexpr char kMovingSlots[] = "MovingSlots";

struct Outcome {
  enum class Kind {
    kDone,   // the tasks that need this one may run
    kWait,   // something is under way
    kRetry,  // a call failed, and may succeed in a moment
    kFail,   // somebody has to do something
  };

  Kind kind = Kind::kDone;
  std::string reason = {};   // of the cluster's conditions: one word
  std::string message = {};  // for people: what is wrong, and what to do about it

  bool done() const { return kind == Kind::kDone; }
};

inline Outcome Done() { return {}; }
inline Outcome Wait(std::string reason, std::string message) {
  return {Outcome::Kind::kWait, std::move(reason), std::move(message)};
}
inline Outcome Retry(std::string reason, const absl::Status& error) {
  return {Outcome::Kind::kRetry, std::move(reason), std::string(error.message())};
}
// A call of the Kubernetes API failed.
inline Outcome ApiError(const absl::Status& error) { return Retry("ApiError", error); }
inline Outcome Fail(std::string reason, std::string message) {
  return {Outcome::Kind::kFail, std::move(reason), std::move(message)};
}

// Keeps the first failure, else the first outcome that is not done.
inline void KeepWorse(const Outcome& next, Outcome* worst) {
  const bool first_failure = next.kind == Outcome::Kind::kFail && worst->kind != next.kind;
  if (worst->done() || first_failure) *worst = next;
}

}  // namespace kdb::tasks
