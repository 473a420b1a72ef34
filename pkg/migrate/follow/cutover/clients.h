// Finds the clients that endanger an import, by CLIENT LIST.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "pkg/migrate/follow/primary.h"

namespace kdb::migrate::follow {

// Each client appears as its address and its last command.
struct SourceClients {
  std::vector<std::string> workers;  // they take jobs with a blocking command
  std::vector<std::string> writers;  // their write waits, as in a pause
  bool has_sentinel = false;
  std::string unknown;  // if set, it says why some source has no list

  // Adds the lines of one CLIENT LIST.
  void Add(std::string_view list);
};

SourceClients ListClients(const Primaries& primaries);
// Returns the other clients of the peer's database whose last command may have written. The error
// is UNAVAILABLE if a proxy has not answered, and FAILED_PRECONDITION if the list is refused.
absl::StatusOr<std::vector<std::string>> ListOtherWriters(Peer& target);
// Names the first clients, and counts the others.
std::string NameClients(const std::vector<std::string>& clients);

}  // namespace kdb::migrate::follow
