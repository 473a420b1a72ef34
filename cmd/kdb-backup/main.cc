// kdb-backup: backs a cluster up, restores it, and moves data in and out as RDB files.

#include <CLI/CLI.hpp>
#include <algorithm>
#include <csignal>
#include <cstdio>
#include <string>
#include <string_view>

#include "cmd/kdb-backup/examples.h"
#include "cmd/kdb-backup/migration_flags.h"
#include "cmd/kdb-backup/print.h"
#include "cmd/kdb-backup/store_commands.h"
#include "pkg/base/wrong_call.h"
#include "pkg/config/command_line.h"
#include "pkg/env/private_files.h"

int main(int argc, char** argv) {
  std::signal(SIGPIPE, SIG_IGN);
  kdb::KeepNewFilesPrivate();  // backups and exports hold all data
  CLI::App app("Backs up and restores an ERaftKDB cluster, and migrates data from and to Redis.",
               "kdb-backup");
  app.set_version_flag("--version", "kdb-backup " KDB_VERSION);
  app.require_subcommand(1);
  kdb::Verbs verbs(app);
  kdb::ImportFlags import_flags;
  CLI::App* import_verb = kdb::AddImport(app, import_flags);
  kdb::FollowFlags follow_flags;
  kdb::AddFollow(*import_verb, follow_flags);
  kdb::CompareFlags compare_flags;
  const CLI::App* compare_verb = kdb::AddCompare(app, compare_flags);
  kdb::AddGroupsAndExamples(app);
  if (const auto code = kdb::config::ParseCommandLine(app, argc, argv)) {
    // With --follow, code 2 means that a check of the cutover failed.
    const bool follows = std::count(argv, argv + argc, std::string_view("--follow")) > 0;
    return *code != 0 && follows ? 1 : *code;
  }

  if (compare_verb->parsed()) {
    kdb::DropCaOfEnvironment(*compare_verb, "--from-cacert", compare_flags.sources[0],
                             compare_flags.source_login.tls_files);
    kdb::DropCaOfEnvironment(*compare_verb, "--to-cacert", compare_flags.target,
                             compare_flags.target_login.tls_files);
    return kdb::Compare(compare_flags);
  }
  if (import_verb->count("--follow") > 0) return kdb::Follow(import_flags, follow_flags);
  const bool abandons = import_verb->count("--abandon") > 0;
  if (import_verb->parsed() && !abandons && import_verb->count("FILE") == 0) {
    const CLI::RequiredError error("FILE, or --from with --follow,");
    kdb::Print(stderr, "kdb-backup: {}\n", kdb::config::ExplainError(app, error));
    return kdb::config::kWrongCall;
  }
  if (import_verb->parsed() && !abandons) {
    kdb::WarnOfIgnoredFlags(*import_verb);
    // A live migration keeps the variable: its scripts rely on TLS to a proxy with redis:// too.
    kdb::DropCaOfEnvironment(*import_verb, "--cacert", import_flags.address,
                             import_flags.login.tls_files);
  }
  absl::Status status = abandons                ? kdb::Abandon(import_flags, follow_flags)
                        : import_verb->parsed() ? kdb::Import(import_flags)
                                                : verbs.Run();
  if (std::ferror(stdout) != 0) {
    status.Update(absl::UnknownError("the work is done, but standard output could not be written"));
  }
  if (!status.ok()) kdb::Print(stderr, "kdb-backup: {}\n", std::string(status.message()));
  if (kdb::IsWrongCall(status) && !abandons) return kdb::config::kWrongCall;
  return status.ok() ? 0 : 1;
}
