// kdb-backup: backs a cluster up, restores it, and moves data in and out as RDB files.

#include <fmt/format.h>
#include <sys/stat.h>

#include <CLI/CLI.hpp>
#include <csignal>
#include <cstdio>
#include <string>

#include "cmd/kdb-backup/compare.h"
#include "cmd/kdb-backup/follow.h"
#include "cmd/kdb-backup/import.h"
#include "cmd/kdb-backup/print.h"
#include "cmd/kdb-backup/verbs.h"
#include "pkg/base/text.h"

namespace kdb {
namespace {

using Verb = absl::Status (*)(Invocation&);

// An unset shell variable must not choose the newest moment, or all keys.
std::string RefuseBlank(const std::string& value) {
  return Trim(value).empty() ? "the value is empty" : "";
}

void AddDatabases(CLI::App& verb, std::vector<std::string>& databases) {
  verb.add_option("--db", databases,
                  "Only these databases, such as 3 or 0,3; 3=5 puts the keys of 3 into 5. Leaves "
                  "out function libraries")
      ->delimiter(',')
      ->allow_extra_args(false)
      ->check(RefuseBlank);
}

CLI::App* AddImport(CLI::App& app, ImportFlags& flags) {
  CLI::App* verb = app.add_subcommand(
      "import", "Check an RDB file of Redis or Valkey, and load it; or follow a running server");
  verb->add_option("FILE", flags.path, "The RDB file, such as dump.rdb");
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
  verb.add_option(flag + "-user", login.user, "The user to log in as")->envname(variable + "USER");
  verb.add_option(flag + "-password", login.password, "Its password")
      ->envname(variable + "PASSWORD");
  verb.add_flag(flag + "-tls", login.tls, "Use TLS; the next three flags imply it");
  verb.add_option(flag + "-cacert", login.tls_files.authorities,
                  "File with the CAs of the server's certificate (default: the system's)")
      ->envname(variable + "CACERT");
  verb.add_option(flag + "-cert", login.tls_files.certificate, "File with a client certificate");
  verb.add_option(flag + "-key", login.tls_files.key, "File with its key");
}

void AddFollow(CLI::App& verb, FollowFlags& flags) {
  verb.option_defaults()->group("From a running server");
  CLI::Option* follow = verb.add_flag(
      "--follow",
      "Copy the data of --from, and then its writes. Type switch (or send SIGUSR1) to switch, and "
      "done (SIGUSR2) when all clients have moved. Exit code: 0 switched, 1 stopped, 2 different, "
      "3 needs --restart, 4 a write may have come after the switch");
  for (const char* other : {"FILE", "--db", "--replace", "--keep-existing", "--skip"}) {
    follow->excludes(verb.get_option(other));
  }
  follow->needs(
      verb.add_option(
              "--from", flags.source,
              "redis://host:port, or rediss:// for TLS. One node stands for its Redis Cluster")
          ->check(RefuseBlank)
          ->needs(follow));
  AddLogin(verb, "--from", "KDB_FROM_", flags.source_login);
  verb.add_option("--scratch", flags.scratch, "Directory with room for the snapshot and the spool")
      ->envname("TMPDIR")
      ->capture_default_str();
  verb.add_option("--keep-free", flags.keep_free, "Percent of that disk that must stay free")
      ->envname("KDB_KEEP_FREE")
      ->check(CLI::Range(0, 99));
  verb.add_option("--max-spool", flags.max_spool, "Bounds the writes that wait there")
      ->capture_default_str()
      ->needs(follow);
  verb.add_option("--patience", flags.patience_seconds,
                  "Seconds to wait for a lost source or proxy")
      ->check(CLI::Range(1, 86400))
      ->capture_default_str()
      ->needs(follow);
  verb.add_option("--max-pause", flags.max_pause_seconds,
                  "Seconds that the switch may pause the source's writes for its last comparison")
      ->envname("KDB_MAX_PAUSE")
      ->check(CLI::Range(1, 86400))
      ->capture_default_str();
  verb.add_flag("--restart", flags.restart,
                "Empty a target that has an unfinished import, and start again")
      ->needs(follow);
  verb.add_flag("--switch", flags.switches, "Switch as soon as the target has caught up")
      ->needs(follow);
  verb.add_option("--control", flags.control, "File whose content counts as typed when it changes")
      ->needs(follow);
  verb.add_option("--http", flags.http, "host:port for /metrics and /livez")->needs(follow);
  verb.add_option("--report", flags.report, "File that gets the result as a line of JSON")
      ->needs(follow);
}

CLI::App* AddCompare(CLI::App& app, CompareFlags& flags) {
  constexpr double kMaxSeconds = 86400;
  CLI::App* verb = app.add_subcommand(
      "compare",
      "Report how the data of two running servers differs. Exit code: 0 equal, 1 different, 2 "
      "error, 3 some data kept changing or could not be read");
  verb->add_option("--from", flags.sources,
                   "host:port of each source, comma-separated, or of one node of a Redis Cluster")
      ->delimiter(',')
      ->required();
  AddLogin(*verb, "--from", "KDB_FROM_", flags.source_login);
  verb->add_option("--to", flags.target, "host:port of the target")->required();
  AddLogin(*verb, "--to", "KDB_", flags.target_login);
  verb->add_option("--sample", flags.sample,
                   "Only this many keys of each database and server, and the counts of keys")
      ->check(CLI::Range(int64_t{1}, INT64_MAX));
  verb->add_option("--tolerance", flags.tolerance_seconds, "Seconds by which expiry may differ")
      ->check(CLI::Range(0.0, kMaxSeconds))
      ->capture_default_str();
  verb->add_option("--wait", flags.wait_seconds, "Seconds to keep looking at keys that differ")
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
    app.add_option("--store", store.location, "A directory, or s3://BUCKET/PREFIX")
        ->envname("KDB_STORE")
        ->required();
    app.add_option("--s3-endpoint", store.s3_endpoint, "URL of the S3 server (default: AWS)")
        ->envname("KDB_S3_ENDPOINT");
    app.add_option("--s3-region", store.s3_region,
                   "The bucket's region (default: AWS_REGION, or us-east-1)")
        ->envname("KDB_S3_REGION");
    app.add_option("--s3-cacert", store.s3_cacert,
                   "File with the CAs of the S3 server (default: the system's)")
        ->envname("KDB_S3_CACERT");
    app.add_option("--s3-credentials", store.s3_credentials,
                   "Directory with the files AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY (default: "
                   "the environment)")
        ->envname("KDB_S3_CREDENTIALS");
    app.add_flag("--s3-virtual-host", store.s3_virtual_host,
                 "Put the bucket's name before the endpoint's host, not into its path")
        ->envname("KDB_S3_VIRTUAL_HOST");
    app.add_option("--s3-encryption", store.s3_encryption,
                   "Have the server encrypt new objects: AES256, aws:kms or aws:kms:dsse")
        ->envname("KDB_S3_ENCRYPTION");
    app.add_option("--s3-kms-key", store.s3_kms_key, "The key for aws:kms, which it implies")
        ->envname("KDB_S3_KMS_KEY");
    app.add_option("--cluster", flags_.cluster,
                   "Id of the backed-up cluster, if the store has several")
        ->envname("KDB_CLUSTER");
    app.add_option("--report", flags_.report, "File that gets the result as a line of JSON");
    return app;
  }

  void AddServers(CLI::App& app, const std::string& role) {
    app.add_option("--meta", flags_.meta, "host:port of the meta servers, comma-separated")
        ->envname("KDB_META")
        ->required();
    app.add_option(
           "--tls-dir", flags_.tls_dir,
           "Directory with tls.crt, tls.key and ca.crt of the role " + role + "; empty: plain text")
        ->envname("KDB_TLS_DIR");
  }

  void AddPoint(CLI::App& app) {
    CLI::Option* backup =
        app.add_option("--backup", flags_.backup, "Id of a backup (default: the newest moment)")
            ->check(RefuseBlank);
    app.add_option("--at", flags_.at, "A time with a zone, such as 2026-12-27T14:05:00Z")
        ->check(RefuseBlank)
        ->excludes(backup);
    app.add_flag("--allow-stale", flags_.allow_stale,
                 "Accept an older state of groups that did not answer at that time, and marks "
                 "from a wrong clock. An older state may have half of a transaction across groups")
        ->envname("KDB_ALLOW_STALE");
    AddReplay(app, "the largest group");
  }

  void AddReplay(CLI::App& app, const std::string& needed) {
    app.add_flag("--allow-mismatch", flags_.allow_mismatch,
                 "Accept a replay that ends in another state than the servers had")
        ->envname("KDB_ALLOW_MISMATCH");
    flags_.scratch = "/var/tmp";
    app.add_option("--scratch", flags_.scratch, "Directory with room for " + needed)
        ->envname("TMPDIR")
        ->capture_default_str();
    app.add_option("--keep-free", flags_.keep_free, "Percent of that disk that must stay free")
        ->envname("KDB_KEEP_FREE")
        ->check(CLI::Range(0, 99));
    app.add_flag(
           "--any-architecture", flags_.any_architecture,
           "Replay on another kind of processor than the servers had. INCRBYFLOAT, and floating "
           "point in scripts below apply level 8, may give other last digits")
        ->envname("KDB_ANY_ARCHITECTURE");
  }

  void AddTaking() {
    CLI::App& create = Add("create", "Take a backup of a running cluster", CreateVerb);
    AddServers(create, "backup or admin");
    create.add_option("--keep", flags_.keep, "Prune afterwards, and keep this long, such as 14d");
    create.add_flag("--full", flags_.full, "Upload all files, also those that the store has");

    CLI::App& archive =
        Add("archive", "Keep uploading the log, so that any second can be restored", ArchiveVerb);
    AddServers(archive, "backup or admin");
    archive.add_option("--keep", flags_.keep, "Prune every hour, and keep this long, such as 14d");
    archive.add_option("--interval", flags_.interval, "Time between uploads")
        ->capture_default_str();
    archive.add_option("--http", flags_.http, "host:port for /metrics and /livez");

    CLI::App& prune = Add("prune", "Delete what is no longer needed", PruneVerb);
    prune
        .add_option("--keep", flags_.keep,
                    "Keep what restores this long, such as 14d, and the newest backup")
        ->required();
    prune
        .add_option("--grace", flags_.grace,
                    "How long unused pieces stay; less is safe only while no backup is being taken")
        ->capture_default_str();
    prune.add_flag("--dry-run", flags_.dry_run, "Only print what would be deleted");
  }

  void AddInspecting() {
    Add("list", "Show the backups, and the times that can be restored", ListVerb);

    CLI::App& find =
        Add("find", "Find a command in the archived log, and the last moment before it", FindVerb);
    find.add_option("COMMAND", flags_.command, "Such as flushall or del")->required();
    find.add_option("PATTERN", flags_.match, "One of its arguments must match this, as in KEYS");
    find.add_option("--since", flags_.since, "Search only this far back, such as 2h");

    CLI::App& verify = Add("verify", "Check that all objects are there", VerifyVerb);
    verify.add_flag("--deep", flags_.deep,
                    "Also download and replay one moment, and read all of its keys");
    AddPoint(verify);
  }

  void AddRestoring() {
    CLI::App& restore =
        Add("restore", "Found a cluster on empty servers, and fill it from a backup", RestoreVerb);
    AddServers(restore, "admin");
    restore
        .add_option(
            "--group", flags_.groups,
            "A new group and its servers, such as 1=a:8088,b:8088,c:8088; once for each group")
        ->required();
    restore
        .add_flag("--skip-default-user", flags_.skip_default_user,
                  "Leave out a redefined user default, so that the new proxies' passwords work")
        ->envname("KDB_SKIP_DEFAULT_USER");
    AddPoint(restore);

    CLI::App& rdb = Add("export", "Write a backup as an RDB file for Redis or Valkey", ExportVerb);
    rdb.add_option("FILE", flags_.file, "The file to write, such as dump.rdb")->required();
    rdb.add_option("--match", flags_.match, "Only the keys that match this, as in KEYS")
        ->check(RefuseBlank);
    AddDatabases(rdb, flags_.databases);
    rdb.add_option("--for", flags_.server,
                   "The server that will load the file; rare entries of streams depend on it")
        ->check(CLI::IsMember({"eraftkdb", "redis-7", "redis-8.8", "valkey-9.1"}));
    rdb.add_flag("--drop-field-expiry", flags_.drop_field_expiry,
                 "Leave out the expiry of hash fields, which needs Redis 7.4 to load");
    AddPoint(rdb);
  }

  void AddRescue() {
    CLI::App& rescue = Add(
        "rescue", "Fill the slots of groups that lost their majority into new groups", RescueVerb);
    rescue.get_option("--store")->required(false);
    AddServers(rescue, "admin");
    rescue.add_option("GROUPS", flags_.lost, "Ids of the lost groups, such as 2 or 1,2")
        ->required();
    rescue
        .add_option("--to", flags_.groups,
                    "A new group and its empty servers, such as 5=a:8088,b:8088,c:8088; once for "
                    "all lost groups, or once for each")
        ->allow_extra_args(false);
    rescue.add_option("--from", flags_.moved_members,
                      "host:port of survivors that run at a new address, or data directories of "
                      "stopped members, comma-separated");
    rescue.add_flag("--accept-data-loss", flags_.accept_data_loss,
                    "Carry the plan out. Without it, the plan is only printed");
    rescue
        .add_option("--whole-until", flags_.whole_until,
                    "Refuse a copy that lacks a write from before the group's time, as "
                    "ID=TIME,...; the plan prints it. With ID=TERM/INDEX, that log entry decides")
        ->envname("KDB_WHOLE_UNTIL");
    rescue.add_flag("--empty", flags_.accept_empty, "Let slots that no copy has become empty");
    rescue.add_flag("--choose-again", flags_.choose_again,
                    "Give up the copy that an earlier run chose, and take the best that is left");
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
  CLI::App app("Backs up and restores an ERaftKDB cluster, and moves data in and out as RDB files.",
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
  CLI11_PARSE(app, argc, argv);

  if (compare_verb->parsed()) return kdb::Compare(compare_flags);
  if (import_verb->count("--follow") > 0) return kdb::Follow(import_flags, follow_flags);
  if (import_verb->parsed() && import_verb->count("FILE") == 0) {
    return app.exit(CLI::RequiredError("FILE, or --from with --follow,"));
  }
  absl::Status status = import_verb->parsed() ? kdb::Import(import_flags) : verbs.Run();
  if (std::ferror(stdout) != 0) {
    status.Update(absl::UnknownError("the work is done, but standard output could not be written"));
  }
  if (!status.ok()) kdb::Print(stderr, "kdb-backup: {}\n", std::string(status.message()));
  return status.ok() ? 0 : 1;
}
