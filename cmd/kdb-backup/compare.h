// kdb-backup compare.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cmd/kdb-backup/login.h"

namespace kdb {

struct CompareFlags {
  std::vector<std::string> sources;
  std::string target;
  Login source_login;
  Login target_login;
  std::vector<std::string> databases;
  uint64_t sample = 0;
  double tolerance_seconds = 2;
  double wait_seconds = 3;
  uint64_t shown = 20;
};

// Prints its findings to stdout, and its progress and errors to stderr. Returns the exit code: 0 if
// the sides are equal, 1 if they differ, 2 after an error, and 3 if some data stays undecided.
int Compare(const CompareFlags& flags);

}  // namespace kdb
