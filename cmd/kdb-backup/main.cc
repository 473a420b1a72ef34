// kdb-backup: backs a cluster up, restores it, and moves data in and out as RDB files.

#include <fmt/format.h>
#include <sys/stat.h>

#include <CLI/CLI.hpp>
#include <csignal>
#include <cstdio>
#include <string>

#include "cmd/kdb-backup/compare.h"
#include "cmd/kdb-backup/examples.h"
#include "cmd/kdb-backup/follow.h"
#include "cmd/kdb-backup/import.h"
#include "cmd/kdb-backup/print.h"
#include "cmd/kdb-backup/verbs.h"
#include "pkg/base/text.h"
#include "pkg/config/command_line.h"

namespace kdb {
namespace {

using Verb = absl::Status (*)(Invocation&);

constexpr char kLiveMigration[] = "Live migration";

// An unset shell variable must not choose the newest moment, or all keys.
std::string RefuseBlank(const std::string& value) {
  return Trim(value).empty() ? "the value is empty" : "";
}

void AddDatabases(CLI::App& verb, std::vector<std::string>& databases) {
  verb.add_option("--db", databases,
                  "Only these databases, such as 3 or 0,3; 3=5 puts the keys of 3 into 5. Leaves "
                  "out function libraries")
      ->type_name("LIST")
      ->delimiter(',')
      ->allow_extra_args(false)
      ->check(RefuseBlank);
}

CLI::App* AddImport(CLI::App& app, ImportFlags& flags) {
  CLI::App* verb =
      app.add_subcommand("import",
                         "Load an RDB file of Redis or Valkey, or migrate live from a running "
                         "server. The whole file is checked first. A target that has keys is "
                         "refused, unless --replace or --keep-existing is given.");
  verb->add_option("FILE", flags.path, "The RDB file, such as dump.rdb");
  verb->add_option("--to", flags.address, "Address of a proxy, as Redis clients use it")
      ->type_name("HOST:PORT")
      ->required();
  verb->add_option("--user", flags.user, "The user to log in as")
      ->type_name("NAME")
      ->envname("KDB_USER");
  verb->add_option("--password", flags.password, "The proxy's password")
      ->type_name("PASSWORD")
      ->envname("KDB_PASSWORD");
  verb->add_flag("--tls", flags.tls, "Use TLS; --cacert and --cert imply it");
  verb->add_option("--cacert", flags.tls_files.authorities,
                   "File with the CAs of the proxy's certificate (default: the system's)")
      ->type_name("FILE")
      ->envname("KDB_CACERT");
  verb->add_option("--cert", flags.tls_files.certificate, "File with a client certificate")
      ->type_name("FILE");
  verb->add_option("--key", flags.tls_files.key, "File with the client certificate's private key")
      ->type_name("FILE");
  AddDatabases(*verb, flags.databases);
  CLI::Option* replace = verb->add_flag(
      "--replace", flags.replace,
      "Import into a cluster that has data; overwrite keys and libraries of the same name");
  verb->add_flag(
          "--keep-existing", flags.keep_existing,
          "Import into a cluster that has data; keep its keys and libraries of the same name")
      ->excludes(replace);
  verb->add_flag("--skip", flags.skip, "Leave out the keys and libraries that cannot be imported");
  return verb;
}

// `flag` is --from or --to, and `variable` the start of the names in the environment.
void AddLogin(CLI::App& verb, const std::string& flag, const std::string& variable, Login& login) {
  verb.add_option(flag + "-user", login.user, "The user to log in as")
      ->type_name("NAME")
      ->envname(variable + "USER");
  verb.add_option(flag + "-password", login.password, "That user's password")
      ->type_name("PASSWORD")
      ->envname(variable + "PASSWORD");
  verb.add_flag(flag + "-tls", login.tls, "Use TLS; a CA or client certificate implies TLS");
  verb.add_option(flag + "-cacert", login.tls_files.authorities,
                  "File with the CAs of the server's certificate (default: the system's)")
      ->type_name("FILE")
      ->envname(variable + "CACERT");
  verb.add_option(flag + "-cert", login.tls_files.certificate, "File with a client certificate")
      ->type_name("FILE");
  verb.add_option(flag + "-key", login.tls_files.key,
                  "File with the client certificate's private key")
      ->type_name("FILE");
}

void AddFollow(CLI::App& verb, FollowFlags& flags) {
  verb.option_defaults()->group(kLiveMigration);
  CLI::Option* follow = verb.add_flag(
      "--follow",
      "Copy the data of --from, and then keep copying its writes. With --db or --skip, or if the "
      "source refuses PSYNC, copy by SCAN instead. For the cutover, type prepare, "
      "stop the workers, type switch (or send SIGUSR1), "
      "and type done (SIGUSR2) when all clients have moved. Exit code: 0 cutover "
      "done, 1 stopped, 2 the data differs or the write pause timed out, 3 needs --restart, 4 the "
      "source may have taken a write after the cutover");
  for (const char* other : {"FILE", "--replace", "--keep-existing"}) {
    follow->excludes(verb.get_option(other));
  }
  follow->needs(
      verb.add_option(
              "--from", flags.source,
              "redis://host:port, or rediss:// for TLS. For a Redis Cluster, give any one node")
          ->type_name("URL")
          ->check(RefuseBlank)
          ->needs(follow));
  verb.add_flag("--abandon",
                "Delete the data of an unfinished live import from --to, and end its expiry pause. "
                "Repeat that import's --db")
      ->excludes(follow)
      ->excludes(verb.get_option("FILE"));
  AddLogin(verb, "--from", "KDB_FROM_", flags.source_login);
  verb.add_option("--scratch", flags.scratch,
                  "Directory with room for the snapshot and the buffered writes")
      ->type_name("DIR")
      ->envname("TMPDIR")
      ->capture_default_str();
  verb.add_option("--keep-free", flags.keep_free,
                  "Percent of the disk of --scratch that must stay free")
      ->type_name("PERCENT")
      ->envname("KDB_KEEP_FREE")
      ->check(CLI::Range(0, 99));
  verb.add_option("--max-spool", flags.max_spool, "Limit for the buffered writes in --scratch")
      ->type_name("SIZE")
      ->capture_default_str()
      ->needs(follow);
  config::AcceptDuration(verb.add_option("--patience", flags.patience_seconds,
                                         "Seconds to wait for an unreachable source or proxy"))
      ->check(CLI::Range(1, 86400))
      ->capture_default_str();
  config::AcceptDuration(
      verb.add_option(
          "--max-pause", flags.max_pause_seconds,
          "Seconds that the cutover may pause the source's writes for its last comparison"))
      ->envname("KDB_MAX_PAUSE")
      ->check(CLI::Range(1, 86400))
      ->capture_default_str();
  verb.add_flag("--restart", flags.restart,
                "Empty a target that has an unfinished import, and start again")
      ->needs(follow);
  verb.add_flag("--switch", flags.switches, "Start the cutover as soon as the target has caught up")
      ->needs(follow);
  verb.add_option("--control", flags.control,
                  "File to write prepare, switch or done into, instead of typing the word")
      ->type_name("FILE")
      ->needs(follow);
  verb.add_option("--http", flags.http, "Address that serves /metrics and /livez")
      ->type_name("HOST:PORT")
      ->needs(follow);
  verb.add_option("--report", flags.report, "Write the result to this file, as a line of JSON")
      ->type_name("FILE")
      ->needs(follow);
}

// Variables of the environment get no warning, because they also serve other commands.
void WarnOfIgnoredFlags(const CLI::App& verb) {
  for (const CLI::Option* option : verb.parse_order()) {
    if (option->get_group() != kLiveMigration) continue;
    Print(stderr, "warning: a file import ignores {}, which applies only with --follow\n",
          option->get_name());
  }
}

CLI::App* AddCompare(CLI::App& app, CompareFlags& flags) {
  constexpr double kMaxSeconds = 86400;
  CLI::App* verb = app.add_subcommand(
      "compare",
      "Compare the data of two running servers. Nothing is written. Exit code: 0 equal, 1 "
      "different, 2 error, 3 some data kept changing or could not be read");
  verb->add_option("--from", flags.sources,
                   "Address of each source, comma-separated, or of one node of a Redis Cluster")
      ->type_name("LIST")
      ->delimiter(',')
      ->required();
  AddLogin(*verb, "--from", "KDB_FROM_", flags.source_login);
  verb->add_option("--to", flags.target, "Address of the target")
      ->type_name("HOST:PORT")
      ->required();
  AddLogin(*verb, "--to", "KDB_", flags.target_login);
  AddDatabases(*verb, flags.databases);
  verb->add_option("--sample", flags.sample,
                   "Compare only the key counts, and this many keys of each database and server")
      ->check(CLI::Range(int64_t{1}, INT64_MAX));
  config::AcceptDuration(verb->add_option("--tolerance", flags.tolerance_seconds,
                                          "Seconds by which expiry times may differ"))
      ->check(CLI::Range(0.0, kMaxSeconds))
      ->capture_default_str();
  config::AcceptDuration(
      verb->add_option("--wait", flags.wait_seconds, "Seconds to recheck keys that differ"))
      ->check(CLI::Range(0.0, kMaxSeconds))
      ->capture_default_str();
  verb->add_option("--show", flags.shown, "How many findings of each kind to print")
      ->check(CLI::NonNegativeNumber)
      ->capture_default_str();
  return verb;
}

class Verbs {
 public:
  explicit Verbs(CLI::App& app) : app_(app) {
    AddTaking();
    AddInspecting();
    AddRestoring();
    AddRescue();
  }

  absl::Status Run() {
    Invocation run(flags_);
    absl::Status status = chosen_(run);
    status.Update(run.WriteReport(status));
    return status;
  }

 private:
  CLI::App& Add(const char* name, const char* help, Verb verb) {
    // With a plain callback, CLI11 also reads the environment for the verbs that were not chosen.
    // All verbs share flags_, so a variable would overwrite the command line.
    CLI::App& app = *app_.add_subcommand(name, help);
    app.parse_complete_callback([this, verb] { chosen_ = verb; });
    store::Options& store = flags_.store;
    app.add_option("--store", store.location,
                   "The backup store: a directory, or s3://BUCKET/PREFIX")
        ->type_name("LOCATION")
        ->envname("KDB_STORE")
        ->required();
    app.option_defaults()->group("S3");
    app.add_option("--s3-endpoint", store.s3_endpoint, "URL of the S3 server (default: AWS)")
        ->type_name("URL")
        ->envname("KDB_S3_ENDPOINT");
    app.add_option("--s3-region", store.s3_region,
                   "The bucket's region (default: AWS_REGION, or us-east-1)")
        ->type_name("NAME")
        ->envname("KDB_S3_REGION");
    app.add_option("--s3-cacert", store.s3_cacert,
                   "File with the CAs of the S3 server (default: the system's)")
        ->type_name("FILE")
        ->envname("KDB_S3_CACERT");
    app.add_option("--s3-credentials", store.s3_credentials,
                   "Directory with the files AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY (default: "
                   "the environment)")
        ->type_name("DIR")
        ->envname("KDB_S3_CREDENTIALS");
    app.add_flag("--s3-virtual-host", store.s3_virtual_host,
                 "Put the bucket's name before the endpoint's host, not into its path")
        ->envname("KDB_S3_VIRTUAL_HOST");
    app.add_option("--s3-encryption", store.s3_encryption,
                   "Have the server encrypt new objects: AES256, aws:kms or aws:kms:dsse")
        ->type_name("NAME")
        ->envname("KDB_S3_ENCRYPTION");
    app.add_option("--s3-kms-key", store.s3_kms_key, "The KMS key; implies aws:kms")
        ->type_name("ID")
        ->envname("KDB_S3_KMS_KEY");
    app.option_defaults()->group("Options");
    app.add_option("--cluster", flags_.cluster,
                   "Id of the backed-up cluster, if the store has several")
        ->type_name("ID")
        ->envname("KDB_CLUSTER");
    app.add_option("--report", flags_.report, "Write the result to this file, as a line of JSON")
        ->type_name("FILE");
    return app;
  }

  void AddServers(CLI::App& app, const std::string& role) {
    app.add_option("--meta", flags_.meta, "Addresses of the meta servers, comma-separated")
        ->type_name("HOST:PORT,...")
        ->envname("KDB_META")
        ->required();
    app.add_option(
           "--tls-dir", flags_.tls_dir,
           "Directory with tls.crt, tls.key and ca.crt of the role " + role + " (default: no TLS)")
        ->type_name("DIR")
        ->envname("KDB_TLS_DIR");
  }

  void AddPoint(CLI::App& app) {
    CLI::Option* backup =
        app.add_option("--backup", flags_.backup,
                       "Use the backup with this id (default: the newest recovery point)")
            ->type_name("ID")
            ->check(RefuseBlank);
    app.add_option("--at", flags_.at,
                   "Use the state at this time, which needs a zone, such as 2026-12-27T14:05:00Z")
        ->type_name("TIME")
        ->check(RefuseBlank)
        ->excludes(backup);
    app.add_flag(
           "--allow-stale", flags_.allow_stale,
           "Accept an older state of groups that did not answer at that time, and recovery points "
           "from a wrong clock. An older state may have half of a cross-shard transaction")
        ->envname("KDB_ALLOW_STALE");
    AddReplay(app, "the largest group");
  }

  void AddReplay(CLI::App& app, const std::string& needed) {
    app.add_flag("--allow-mismatch", flags_.allow_mismatch,
                 "Accept a replay whose result differs from the state that the servers had")
        ->envname("KDB_ALLOW_MISMATCH");
    flags_.scratch = "/var/tmp";
    app.add_option("--scratch", flags_.scratch, "Directory with room for " + needed)
        ->type_name("DIR")
        ->envname("TMPDIR")
        ->capture_default_str();
    app.add_option("--keep-free", flags_.keep_free,
                   "Percent of the disk of --scratch that must stay free")
        ->type_name("PERCENT")
        ->envname("KDB_KEEP_FREE")
        ->check(CLI::Range(0, 99));
    app.add_flag(
           "--any-architecture", flags_.any_architecture,
           "Replay on another kind of processor than the servers had. INCRBYFLOAT, and floating "
           "point in scripts below feature version 8, may give different last digits")
        ->envname("KDB_ANY_ARCHITECTURE");
  }

  void AddTaking() {
    CLI::App& create = Add("create", "Take a backup of a running cluster", CreateVerb);
    AddServers(create, "backup or admin");
    create
        .add_option("--keep", flags_.keep,
                    "Prune afterwards with this retention, such as 14d (m means minutes)")
        ->type_name("DURATION");
    create.add_flag("--full", flags_.full,
                    "Upload all files, even those that the store already has");

    CLI::App& archive =
        Add("archive",
            "Upload the log continuously, for point-in-time recovery. The archiver records a "
            "recovery point every second, and takes a backup when the archive needs one.",
            ArchiveVerb);
    AddServers(archive, "backup or admin");
    archive
        .add_option("--keep", flags_.keep,
                    "Prune every hour with this retention, such as 14d (m means minutes). Also "
                    "take a backup when the newest is older than half of the retention")
        ->type_name("DURATION");
    archive.add_option("--interval", flags_.interval, "Time between uploads, from 1s to 2m")
        ->type_name("DURATION")
        ->capture_default_str();
    archive.add_option("--http", flags_.http, "Address that serves /metrics and /livez")
        ->type_name("HOST:PORT");

    CLI::App& prune = Add(
        "prune",
        "Delete backups and log that are older than the retention. The newest backup always stays.",
        PruneVerb);
    prune
        .add_option("--keep", flags_.keep,
                    "How far back restores must stay possible, such as 14d (m means minutes)")
        ->type_name("DURATION")
        ->required();
    prune
        .add_option("--grace", flags_.grace,
                    "How long unused files stay; a shorter time is safe only while no backup is "
                    "being taken")
        ->type_name("DURATION")
        ->capture_default_str();
    prune.add_flag("--dry-run", flags_.dry_run, "Only print what would be deleted");
  }

  void AddInspecting() {
    Add("list", "Show the backups, and the times that can be restored", ListVerb)
        .add_option("--since", flags_.since, "Show only the times this far back, such as 2h")
        ->type_name("DURATION");

    CLI::App& find =
        Add("find",
            "Find a command in the archived log, and the last recovery point before the command",
            FindVerb);
    find.add_option("COMMAND", flags_.command, "The Redis command, such as flushall or del")
        ->required();
    find.add_option("PATTERN", flags_.match,
                    "One argument of the command must match this pattern, as in KEYS");
    find.add_option("--since", flags_.since, "Search only this far back, such as 2h")
        ->type_name("DURATION");

    CLI::App& verify =
        Add("verify", "Check that the backups and the archived log are complete", VerifyVerb);
    verify.add_flag("--deep", flags_.deep,
                    "Also download and replay one recovery point, and read all of its keys");
    AddPoint(verify);
  }

  void AddRestoring() {
    CLI::App& restore = Add("restore",
                            "Restore a backup or a point in time into a new cluster. Start the new "
                            "servers on empty directories, and do not bootstrap or join them. If "
                            "the restore stops, run the same command again.",
                            RestoreVerb);
    AddServers(restore, "admin");
    restore
        .add_option(
            "--group", flags_.groups,
            "A new group and its servers, such as 1=a:8088,b:8088,c:8088; once for each group")
        ->type_name("ID=SERVERS")
        ->required();
    restore
        .add_flag(
            "--skip-default-user", flags_.skip_default_user,
            "Do not restore the ACL user named default, so that the new proxies' passwords work")
        ->envname("KDB_SKIP_DEFAULT_USER");
    AddPoint(restore);

    CLI::App& rdb = Add("export", "Write a backup as an RDB file for Redis or Valkey", ExportVerb);
    rdb.add_option("FILE", flags_.file, "The file to write, such as dump.rdb")->required();
    rdb.add_option("--match", flags_.match, "Only the keys that match this pattern, as in KEYS")
        ->type_name("PATTERN")
        ->check(RefuseBlank);
    AddDatabases(rdb, flags_.databases);
    rdb.add_option(
           "--for", flags_.server,
           "The server that will load the file; servers encode a few stream entries differently")
        ->check(CLI::IsMember({"eraftkdb", "redis-7", "redis-8.8", "valkey-9.1"}));
    rdb.add_flag("--drop-field-expiry", flags_.drop_field_expiry,
                 "Leave out the expiry of hash fields, which needs Redis 7.4 to load");
    AddPoint(rdb);
  }

  void AddRescue() {
    CLI::App& rescue = Add("rescue",
                           "Recover shard groups from quorum loss. The slots of each lost group go "
                           "to a new group, from the best surviving member or the backup store. "
                           "The last writes may be lost, so first try to bring a majority back.",
                           RescueVerb);
    rescue.get_option("--store")->required(false);
    AddServers(rescue, "admin");
    rescue.add_option("GROUPS", flags_.lost, "Ids of the lost groups, such as 2 or 1,2")
        ->required();
    rescue
        .add_option("--to", flags_.groups,
                    "A new group and its empty servers, such as 5=a:8088,b:8088,c:8088; once for "
                    "all lost groups, or once for each")
        ->type_name("ID=SERVERS")
        ->allow_extra_args(false);
    rescue
        .add_option("--from", flags_.moved_members,
                    "host:port of survivors that run at a new address, or data directories of "
                    "stopped members, comma-separated")
        ->type_name("LIST");
    rescue.add_flag("--accept-data-loss", flags_.accept_data_loss,
                    "Run the plan, and abandon the lost groups for good. Without this flag, the "
                    "command only prints the plan");
    rescue
        .add_option("--whole-until", flags_.whole_until,
                    "Limit the loss: refuse a copy of group ID that ends before TIME, or before "
                    "the log entry ID=TERM/INDEX. Copy the value from the plan")
        ->type_name("ID=TIME,...")
        ->envname("KDB_WHOLE_UNTIL");
    rescue.add_flag("--empty", flags_.accept_empty, "Give up the keys of slots that no copy has");
    rescue.add_flag("--choose-again", flags_.choose_again,
                    "Give up the copy that an earlier run chose, and take the best remaining copy");
    rescue.add_flag("--json", flags_.json, "Print the plan or the report as JSON");
    AddReplay(rescue, "all lost groups");
  }

  CLI::App& app_;
  BackupFlags flags_;
  Verb chosen_ = nullptr;
};

}  // namespace
}  // namespace kdb

int main(int argc, char** argv) {
  std::signal(SIGPIPE, SIG_IGN);
  ::umask(::umask(0) | S_IRWXO);  // backups and exports hold all data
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
  if (const auto code = kdb::config::ParseCommandLine(app, argc, argv)) return *code;

  if (compare_verb->parsed()) return kdb::Compare(compare_flags);
  if (import_verb->count("--follow") > 0) return kdb::Follow(import_flags, follow_flags);
  const bool abandons = import_verb->count("--abandon") > 0;
  if (import_verb->parsed() && !abandons && import_verb->count("FILE") == 0) {
    const CLI::RequiredError error("FILE, or --from with --follow,");
    kdb::Print(stderr, "kdb-backup: {}\n", kdb::config::ExplainError(app, error));
    return error.get_exit_code();
  }
  if (import_verb->parsed() && !abandons) kdb::WarnOfIgnoredFlags(*import_verb);
  absl::Status status = abandons                ? kdb::Abandon(import_flags, follow_flags)
                        : import_verb->parsed() ? kdb::Import(import_flags)
                                                : verbs.Run();
  if (std::ferror(stdout) != 0) {
    status.Update(absl::UnknownError("the work is done, but standard output could not be written"));
  }
  if (!status.ok()) kdb::Print(stderr, "kdb-backup: {}\n", std::string(status.message()));
  return status.ok() ? 0 : 1;
}
