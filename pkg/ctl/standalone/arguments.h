// The command line of `kdbctl standalone`. It is also that of redis-server, as far as it can be.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "proto/limits.pb.h"

namespace kdb::ctl {

using Variables = std::map<std::string, std::string>;  // of the environment

// Empty if it is not set.
std::string VariableOf(const Variables& variables, const std::string& name);

// The names of the files that Redis keeps in its directory.
struct RedisFiles {
  std::string dump = "dump.rdb";
  std::string append_only_file = "appendonly.aof";
  std::string append_only_dir = "appendonlydir";
};

struct StandaloneOptions {
  bool HasProxyFlag(std::string_view prefix) const;

  std::string dir;
  RedisFiles redis_files;
  uint16_t port = 6379;
  // Hosts for the clients' port. "*" is every address; a host after "-" is skipped if this machine
  // does not have it.
  std::vector<std::string> bind = {"127.0.0.1", "-::1"};
  bool protected_mode = true;  // as the proxy's setting
  uint16_t internal_port = 0;  // the preferred base of InternalPorts; 0: none
  std::string password;        // of --requirepass
  std::string password_file;
  uint64_t max_memory = 0;                      // bytes; 0: not given
  std::optional<limitspb::Eviction> eviction;   // of --maxmemory-policy; nullopt: noeviction
  std::optional<std::string> key_events;        // of --notify-keyspace-events
  std::map<uint32_t, limitspb::Change> limits;  // of --database-limit, by database
  std::set<std::string> disabled_commands;      // full names in lower case
  std::string finalize_after;                   // empty: the default of kdb-meta
  std::string log_level = "info";
  std::string binaries;  // directory of the servers' programs; empty: that of kdbctl
  std::vector<std::string> kv_flags;
  std::vector<std::string> proxy_flags;
  bool accept_data_loss = false;  // passed to kdb-kv and kdb-meta
  bool help = false;
  bool version = false;

  std::vector<std::string> notes;  // for the log, such as settings that have no effect
  std::vector<std::string> warnings;
  // Where the passwords are among the arguments: the index, and the offset in that argument.
  std::vector<std::pair<size_t, size_t>> secrets;
};

extern const char* const kStandaloneHelp;

// The image's volume.
inline constexpr char kImageDataDir[] = "/data";

struct StandaloneCommand {
  std::vector<std::string> args;  // they end where the whole command line ends
  // The image's entry point or its redis-server runs it. The directory is then kImageDataDir by
  // default, and the variables of other images count.
  bool in_image = false;
};

// Also reads the configuration files that it names. INVALID_ARGUMENT names the cause and the cure.
// Messages and notes never repeat an argument that could be a password.
absl::StatusOr<StandaloneOptions> ParseStandaloneArguments(const StandaloneCommand& command,
                                                           const Variables& variables);

// Whether kdbctl runs under a name of the image's entry point.
bool IsEntryPoint(const std::string& program);

// None if the command line runs something else. The entry point runs a standalone for arguments of
// redis-server, with or without that name.
std::optional<StandaloneCommand> StandaloneCommandOf(const std::vector<std::string>& argv);

}  // namespace kdb::ctl
