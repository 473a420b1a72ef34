// Defines the options of a live import, and the ways it can end.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

#include "pkg/migrate/database_choice.h"
#include "pkg/migrate/follow/peer.h"

namespace kdb::migrate::follow {

// The tool's connections have this name in CLIENT LIST.
inline constexpr std::string_view kClientName = "kdb-backup";

struct Options {
  std::string source;  // host:port
  std::string target;
  Access source_access;
  Access target_access;
  DatabaseChoice databases = {};
  bool skips = false;                  // leaves out what the target cannot take
  uint64_t run_id = 0;                 // differs from that of every other run
  uint64_t max_spool_bytes = 0;        // of all sources together
  std::chrono::seconds max_pause{60};  // until the last comparison has passed
  bool restarts = false;
  bool switches = false;  // without waiting for the word
};

// The values are the program's exit codes.
enum class Ending : uint8_t {
  kSwitched = 0,
  kStopped = 1,   // the same command may resume
  kRejected = 2,  // a check of the switch failed, and a person must decide about another try
  kNeedsRestart = 3,
  kUnconfirmed = 4,  // clients may have moved, and the source may have a later write
};

struct Outcome {
  absl::Status status;
  Ending ending = Ending::kStopped;  // counts only after an error
  bool has_marks = false;            // the target has an unfinished import
};

}  // namespace kdb::migrate::follow
