// Many scenarios, a summary of them, and what to do about those that failed.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/testing/sim/runner/process.h"

namespace kdb::sim {

// Of a file with a scenario's text form on each line, and comments behind '#'.
absl::StatusOr<std::vector<Scenario>> ReadScenarios(const std::string& path);

struct SuiteOptions {
  std::vector<Scenario> known{};  // run first
  uint64_t first = 0;
  uint64_t seeds = 0;  // first, first + 1, ...
  std::function<Scenario(uint64_t seed)> draw = Scenario::FromSeed;
  bool until_failure = false;
  // Nobody chose settings, so that all kinds of faults meet all kinds of clusters: many runs must
  // have carried out changes of members, transfers of leadership and installations of snapshots.
  // Every command that runs on a shard group must have succeeded in one of them.
  bool all_kinds = false;
  std::chrono::seconds minimize{0};  // for each of the first failures; 0: as they are
  std::string replay{};              // the command in front of a scenario that repeats it
  std::function<void(const Scenario&)> trace{};  // prints what led to the failure; may be empty
  // The file of `known`, and whether failures that are not in it are appended, the first as
  // minimised, behind a comment of what they found. Else these lines are printed.
  std::string list{};
  bool keep = false;
  // A file in the format of `list`. Each failure is appended as soon as it is seen, with its
  // problems and output as comments, so that a suite that is killed loses none. Empty: no file.
  std::string failures{};
};

// Prints to stdout how it goes on and, as the last line, the result in JSON:
//   {"runs": 17, "operations": 40123, "failed": 1, "scenario": "seed=...", "what": "..."}
// `scenario` and `what` are of the first failure, if any. With until_failure `runs` counts up to
// that one, and is the same however many run at a time. Returns whether none failed and many runs,
// together, prove something: most commands were answered while faults went on, and all_kinds. Else
// `what` says what is missing.
bool RunSuite(const ProcessRunner& runner, const SuiteOptions& options);

}  // namespace kdb::sim
