// kdb-backup compare.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "pkg/tls/files.h"

namespace kdb {

struct CompareFlags {
  struct Login {
    std::string user;
    std::string password;
    bool tls = false;
    tls::ClientFiles tls_files;
  };

  std::vector<std::string> sources;
  std::string target;
  Login source_login;
  Login target_login;
  uint64_t sample = 0;
  double tolerance_seconds = 2;
  double wait_seconds = 3;
  uint64_t shown = 20;
};

// Prints its findings to stdout, and its progress and errors to stderr. Returns the exit code: 0 if
// the sides are equal, 1 if they differ, 2 after an error, and 3 if some data stays undecided.
int Compare(const CompareFlags& flags);

}  // namespace kdb
