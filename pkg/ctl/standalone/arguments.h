// The command line of `kdbctl standalone`. It is also that of redis-server, as far as it can be.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"

namespace kdb::ctl {

using Variables = std::map<std::string, std::string>;  // of the environment

struct StandaloneOptions {
  std::string dir;
  uint16_t port = 6379;
  // Hosts for the clients' port. "*" is every address; a host after "-" is skipped if this machine
  // does not have it.
  std::vector<std::string> bind = {"127.0.0.1", "-::1"};
  uint16_t internal_port = 0;  // the preferred base of InternalPorts; 0: none
  std::string password;        // of --requirepass
  std::string password_file;
  uint64_t max_memory = 0;  // bytes; 0: not given
  std::string log_level = "info";
  std::string binaries;  // directory of the servers' programs; empty: that of kdbctl
  std::vector<std::string> kv_flags;
  std::vector<std::string> proxy_flags;
  bool accept_data_loss = false;  // passed to kdb-kv and kdb-meta
  bool help = false;
  bool version = false;

  std::vector<std::string> notes;  // for the log: the arguments that have no effect
  // Where the passwords are among the arguments: the index, and the offset in that argument.
  std::vector<std::pair<size_t, size_t>> secrets;
};

extern const char* const kStandaloneHelp;

// INVALID_ARGUMENT names the cause and the cure. Messages and notes never repeat an argument that
// could be a password.
absl::StatusOr<StandaloneOptions> ParseStandaloneArguments(const std::vector<std::string>& args,
                                                           const Variables& variables);

// The name under which kdbctl is the image's entry point.
inline constexpr char kEntryPoint[] = "kdb-entrypoint";

bool IsEntryPoint(const std::string& program);

// The arguments for a standalone in a whole command line, which end where it ends; none if the
// command runs something else. The entry point runs a standalone on /data for arguments of
// redis-server, with or without that name.
std::optional<std::vector<std::string>> StandaloneArgumentsOf(const std::vector<std::string>& argv);

}  // namespace kdb::ctl
