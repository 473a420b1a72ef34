// Finds the clients of a source that endanger a cutover, by CLIENT LIST.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "pkg/migrate/follow/link.h"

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

// `sources` has a connection for each link.
SourceClients ListClients(const Links& links, std::vector<Peer>& sources);
// Names the first clients, and counts the others.
std::string NameClients(const std::vector<std::string>& clients);

}  // namespace kdb::migrate::follow
