// kdb-backup: moves data into a cluster.

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <string>

#include "cmd/kdb-backup/import.h"

int main(int argc, char** argv) {
  CLI::App app("Moves data into an ERaftKDB cluster.", "kdb-backup");
  app.set_version_flag("--version", "kdb-backup " KDB_VERSION);
  app.require_subcommand(1);

  kdb::ImportFlags flags;
  CLI::App* verb =
      app.add_subcommand("import", "Check an RDB file of Redis or Valkey, and load it");
  verb->add_option("FILE", flags.path, "The RDB file, such as dump.rdb")->required();
  verb->add_option("--to", flags.address, "host:port of a proxy, as Redis clients use it")
      ->required();
  verb->add_option("--user", flags.user, "The user to log in as")->envname("KDB_USER");
  verb->add_option("--password", flags.password, "The proxy's password")->envname("KDB_PASSWORD");
  verb->add_flag("--tls", flags.tls, "Use TLS; --cacert and --cert imply it");
  verb->add_option("--cacert", flags.tls_files.authorities,
                   "File with the CAs of the proxy's certificate (default: the system's)")
      ->envname("KDB_CACERT");
  verb->add_option("--cert", flags.tls_files.certificate, "File with a client certificate");
  verb->add_option("--key", flags.tls_files.key, "File with its key");
  verb->add_flag(
      "--replace", flags.replace,
      "Import into a cluster that has data; overwrite keys and libraries of the same name");
  verb->add_flag("--skip", flags.skip, "Leave out the keys that cannot be imported");
  CLI11_PARSE(app, argc, argv);

  const absl::Status status = kdb::Import(flags);
  if (!status.ok()) fmt::print(stderr, "kdb-backup: {}\n", std::string(status.message()));
  return status.ok() ? 0 : 1;
}
