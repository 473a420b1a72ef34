// The command lines of the commands that use a backup store. Only main.cc includes this file,
// because each source with CLI11 takes long to compile.
#pragma once

#include <functional>
#include <string>

#include "cmd/kdb-backup/common_flags.h"
#include "cmd/kdb-backup/undo_flags.h"
#include "cmd/kdb-backup/verbs.h"
#include "pkg/config/command_line.h"

namespace kdb {

using Verb = std::function<absl::Status(Invocation&)>;

class Verbs {
 public:
  explicit Verbs(CLI::App& app) : app_(app) {
    AddTaking();
    AddInspecting();
    AddRestoring();
    AddStandby();
    AddRescue();
  }

  absl::Status Run() {
    Invocation run(flags_);
    absl::Status status = chosen_(run);
    status.Update(run.WriteReport(status));
    return status;
  }

 private:
  CLI::App& Add(const char* name, const char* help, const Verb& verb) {
    // With a plain callback, CLI11 also reads the environment for the verbs that were not chosen.
    // All verbs share flags_, so a variable would overwrite the command line.
    CLI::App& app = *app_.add_subcommand(name, help);
    app.parse_complete_callback([this, verb, &app] {
      chosen_ = verb;
      flags_.typed_store_flags = TypedStoreFlags(app);
    });
    app.add_option("--store", flags_.store.location,
                   "The backup store: a directory, s3://BUCKET/PREFIX, gs://BUCKET/PREFIX or "
                   "azure://ACCOUNT/CONTAINER/PREFIX")
        ->type_name("LOCATION")
        ->envname("KDB_STORE")
        ->required();
    AddCloudStores(app);
    app.add_option("--cluster", flags_.cluster,
                   "Id of the backed-up cluster, if the store has several")
        ->type_name("ID")
        ->envname("KDB_CLUSTER");
    app.add_option("--report", flags_.report, "Write the result to this file, as a line of JSON")
        ->type_name("FILE");
    return app;
  }

  void AddCloudStores(CLI::App& app) {
    store::Options& store = flags_.store;
    app.option_defaults()->group("Cloud stores");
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
    app.add_option("--cloud-endpoint", store.cloud_endpoint,
                   "For gs:// and azure://: URL of the server (default: the provider's)")
        ->type_name("URL")
        ->envname("KDB_CLOUD_ENDPOINT");
    app.add_option("--cloud-cacert", store.cloud_cacert,
                   "File with the CAs of that server (default: the system's)")
        ->type_name("FILE")
        ->envname("KDB_CLOUD_CACERT");
    app.add_option("--cloud-credentials", store.cloud_credentials,
                   "Directory with the file credentials.json for gs://, or AZURE_STORAGE_KEY for "
                   "azure:// (default: the environment)")
        ->type_name("DIR")
        ->envname("KDB_CLOUD_CREDENTIALS");
    app.add_flag("--cloud-metadata", store.cloud_metadata,
                 "Get tokens from the metadata server of GKE, Compute Engine or an Azure VM")
        ->envname("KDB_CLOUD_METADATA");
    app.option_defaults()->group("Options");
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

  void AddNewServers(CLI::App& app) {
    AddServers(app, "admin");
    app.add_option(
           "--group", flags_.groups,
           "A new group and its servers, such as 1=a:8088,b:8088,c:8088; once for each group")
        ->type_name("ID=SERVERS")
        ->required();
    app.add_flag(
           "--skip-default-user", flags_.skip_default_user,
           "Do not restore the ACL user named default, so that the new proxies' passwords work")
        ->envname("KDB_SKIP_DEFAULT_USER");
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
           "point in the scripts of very old archives, may give different last digits")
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
    CLI::App& undo = Add("undo", kUndoHelp, [this](Invocation& run) {
      DropCaOfEnvironment(*app_.get_subcommand("undo"), "--cacert", undo_.target.address,
                          undo_.target.login.tls_files);
      return Undo(run, undo_);
    });
    AddPoint(undo);
    AddUndoFlags(undo, undo_);

    CLI::App& restore = Add("restore",
                            "Restore a backup or a point in time into a new cluster. Start the new "
                            "servers on empty directories, and do not bootstrap or join them. If "
                            "the restore stops, run the same command again.",
                            RestoreVerb);
    AddNewServers(restore);
    AddPoint(restore);

    CLI::App& rdb = Add("export", "Write a backup as an RDB file for Redis or Valkey", ExportVerb);
    rdb.add_option("FILE", flags_.file, "The file to write, such as dump.rdb")->required();
    rdb.add_option("--match", flags_.match, "Only the keys that match this pattern, as in KEYS")
        ->type_name("PATTERN")
        ->check(RefuseBlank);
    AddDatabases(rdb, flags_.databases);
    rdb.add_option(
           "--for", flags_.server,
           "The server that will load the file; servers differ in what they load of a stream")
        ->check(CLI::IsMember({"eraftkdb", "redis-7", "redis-8.8", "valkey-9.1"}));
    rdb.add_flag("--drop-field-expiry", flags_.drop_field_expiry,
                 "Leave out the expiry of hash fields, which needs Redis 7.4 to load");
    AddPoint(rdb);
  }

  void AddStandby() {
    CLI::App& standby = Add("standby",
                            "Make new servers a standby of an archived cluster, and replay its "
                            "archive until kdbctl promote. Start the new servers on empty "
                            "directories. If the command stops, run it again.",
                            StandbyVerb);
    AddNewServers(standby);
    AddReplay(standby, "all groups. It must outlast restarts");
    // A temporary directory would make each reboot copy all data again.
    standby.get_option("--scratch")->envname("")->default_str("")->required();
    standby
        .add_option("--fence-store", flags_.fence_store,
                    "The store that the primary's archiver writes to, if --store is a replica of "
                    "it. A forced promotion leaves its fence there")
        ->type_name("LOCATION")
        ->envname("KDB_FENCE_STORE");
    standby
        .add_option("--fence-s3-region", flags_.fence_region,
                    "The region of that bucket (default: --s3-region)")
        ->type_name("NAME")
        ->envname("KDB_FENCE_S3_REGION");
    standby.add_option("--http", flags_.http, "Address that serves /metrics and /livez")
        ->type_name("HOST:PORT");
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
  UndoFlags undo_;
  Verb chosen_ = nullptr;
};

}  // namespace kdb
