// kdb-backup import --follow.
#pragma once

#include <string>

#include "cmd/kdb-backup/import.h"
#include "cmd/kdb-backup/login.h"

namespace kdb {

struct FollowFlags {
  std::string source;
  Login source_login;
  std::string scratch = "/var/tmp";
  int keep_free = 0;  // percent
  std::string max_spool = "4GiB";
  int patience_seconds = 120;
  int max_pause_seconds = 60;
  bool restart = false;
  bool switches = false;
  std::string control;
  std::string http;
  std::string report;
};

// Prints its steps to stdout, and its progress and errors to stderr. Returns the exit code, which
// is a migrate::follow::Ending.
int Follow(const ImportFlags& target, const FollowFlags& flags);
// kdb-backup import --abandon.
absl::Status Abandon(const ImportFlags& target, const FollowFlags& flags);

}  // namespace kdb
