// How a task of a reconcile pass ends.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "operator/kube/api.h"

namespace kdb::tasks {

// The reason while slots move although the number of groups is as specified.
inline constexpr char kMovingSlots[] = "MovingSlots";
// The reason for a change that is refused because the cluster runs below the floor.
inline constexpr char kUpgradeNeeded[] = "UpgradeNeeded";

// The object of a wait. controller/stall_watch.h turns a wait without progress into Stalled.
struct Awaited {
  kube::Kind kind = kube::kCluster;  // the cluster stands for its servers
  std::string name = {};
  std::string progress = {};  // takes new values while there is progress
  // A task that knows the cause of its wait sets one of these two.
  std::optional<std::chrono::seconds> limit = {};  // for a time without progress
  int64_t due_millis = 0;                          // the wait is planned until this wall time

  bool IsExplained() const { return limit || due_millis != 0; }
};

inline Awaited OnServers(std::string progress = {}) { return {.progress = std::move(progress)}; }
inline Awaited OnPod(std::string name, std::string progress = {}) {
  return {kube::kPod, std::move(name), std::move(progress)};
}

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
  Awaited awaited = {};

  bool done() const { return kind == Kind::kDone; }
};

inline Outcome Done() { return {}; }
inline Outcome Wait(std::string reason, std::string message, Awaited awaited) {
  return {Outcome::Kind::kWait, std::move(reason), std::move(message), std::move(awaited)};
}
// Waits for another task, or for the person who has stopped the cluster. It has no limit of its
// own.
inline Outcome Deferred(std::string reason, std::string message) {
  return Wait(std::move(reason), std::move(message), {.limit = std::chrono::years(100)});
}
inline Outcome Retry(std::string reason, const absl::Status& error) {
  return {Outcome::Kind::kRetry, std::move(reason), std::string(error.message())};
}
// A call of the Kubernetes API failed.
inline Outcome ApiError(const absl::Status& error) { return Retry("ApiError", error); }
// The cluster is stalled once this has lasted for `limit`.
inline Outcome Fail(std::string reason, std::string message, std::chrono::seconds limit = {}) {
  return {Outcome::Kind::kFail, std::move(reason), std::move(message), {.limit = limit}};
}
// Another controller, such as External Secrets or cert-manager, may be about to write the Secret.
inline Outcome LateSecret(std::string message) {
  return Fail("SecretMissing", std::move(message), std::chrono::minutes(10));
}

// Keeps the first failure, else the first outcome that is not done.
inline void KeepWorse(const Outcome& next, Outcome* worst) {
  const bool first_failure = next.kind == Outcome::Kind::kFail && worst->kind != next.kind;
  if (worst->done() || first_failure) *worst = next;
}

}  // namespace kdb::tasks
