// kdbctl database: the limits of databases 1 to 15.
#include "cmd/kdbctl/cli.h"
#include "pkg/ctl/limits/database_commands.h"

namespace kdb {

void Cli::AddDatabases(CLI::App& app) {
  CLI::App* database =
      app.add_subcommand("database", "Set quotas and eviction for the databases 1 to 15");
  database->require_subcommand(1);
  database->fallthrough();
  AddClusterOption(*database);
  database->add_flag_callback(
      "--json", [this] { output_ = "json"; }, "The same as -o json");
  const auto commands = [this] { return ctl::DatabaseCommands(ClusterOptions(), terminal_); };
  Command(*database, "list", "Show the databases that have keys or a limit",
          [commands] { return commands().List(); });
  CLI::App* set = Command(
      *database, "set", "Set a limit; an option that you omit keeps its value", [this, commands] {
        if (!limit_unit_.empty() && !limit_.max_size) {
          return absl::InvalidArgumentError(
              "name the options, as in: database set 2 --max-size 5GiB --when-full evict-any");
        }
        if (!limit_unit_.empty()) *limit_.max_size += " " + limit_unit_;
        return commands().Set(limit_);
      });
  CLI::App* unset = Command(*database, "unset", "Remove a limit; the keys stay", [this, commands] {
    return commands().Set({.database = limit_.database, .max_size = "none"});
  });
  for (CLI::App* command : {set, unset}) {
    command->add_option("number", limit_.database, "Database, from 1 to 15")->required();
  }
  set->add_option_function<std::string>(
      "--max-size", [this](const std::string& text) { limit_.max_size = text; },
      "Live bytes before compression, as in 500MiB or 5GiB. As in Redis, 5GB is 5GiB, and 5G "
      "counts in steps of 1000");
  set->add_option_function<std::string>(
      "--when-full", [this](const std::string& text) { limit_.when_full = text; },
      "refuse: commands that add data get -OOM (the default). evict-any: the database is a cache, "
      "and loses random keys. evict-volatile: only keys with an expiry. evict: keys with an expiry "
      "first");
  set->add_flag("-y,--yes", limit_.yes,
                "Confirm a limit below the stored size, or that stored keys may be evicted");
  // The shell makes two words of 1.5 GB.
  set->add_option("unit", limit_unit_)->group("");
}

}  // namespace kdb
