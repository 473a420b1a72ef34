#include "cmd/kdbctl/cli.h"

#include <algorithm>
#include <filesystem>
#include <iostream>
#include <iterator>
#include <nlohmann/json.hpp>
#include <string_view>

#include "cmd/kdbctl/validators.h"
#include "cmd/process/process.h"
#include "pkg/base/status.h"
#include "pkg/base/text.h"
#include "pkg/config/command_line.h"
#include "pkg/config/values.h"
#include "pkg/ctl/compact.h"
#include "pkg/ctl/compare.h"
#include "pkg/ctl/moves/rebalance_plan.h"
#include "pkg/ctl/standalone/health.h"

namespace kdb {
namespace {

constexpr std::chrono::seconds kUnreachable{5};

// The other commands only read, stop work, or repair a cluster so that it can be finalized.
constexpr std::string_view kCommandsThatNeedFloor[] = {
    "shard join",     "shard register", "shard move",  "shard unpin", "rebalance",
    "balance on",     "user set",       "user delete", "user import", "database set",
    "database unset", "demote",         "promote"};

}  // namespace

std::string OwnDirectory() {
  std::error_code error;
  return std::filesystem::read_symlink("/proc/self/exe", error).parent_path().string();
}

Cli::Cli(CLI::App& app) : app_(app) {
  app.require_subcommand(1);
  app.add_option("--meta", meta_, "Meta servers, comma-separated; by default, those of kdbctl demo")
      ->delimiter(',')
      ->transform(kAddresses)
      ->envname("KDB_META");
  app.add_option("--proxy", proxy_, "A proxy's KV API (the proxy's kv-listen)")
      ->transform(kAddresses)
      ->envname("KDB_PROXY")
      ->capture_default_str();
  app.add_option("--user", user_, "User to log in as")->envname("KDB_USER");
  app.add_option("--password", password_, "The user's password")->envname("KDB_PASSWORD");
  AddOutputOptions(app);
  timeout_ = app.add_option(
      "--timeout", timeout_s_,
      "Time limit, in seconds or as in 2m. If not set, kdbctl gives up after 5 seconds if no "
      "meta server is reachable, and waits without a limit for slot migrations, compare, demote "
      "and promote");
  config::AcceptDuration(timeout_)->check(CLI::Range(1, 3600))->capture_default_str();
  AddTlsOptions(app);
  // The help lists the commands in this order.
  AddMaintenance(app);
  AddTop(app);
  AddCompare(app);
  AddReport(app);
  AddStandalone(app);
  AddDemo(app);
  AddCerts(app);
  AddMembers(app);
  AddLeadership(app);
  AddUpgrade(app);
  AddShard(app);
  AddScaling(app);
  AddBalance(app);
  AddCompact(app);
  AddUsers(app);
  AddDatabases(app);
  AddRecover(app);
  AddRescue(app);
  AddDemote(app);
  AddPromote(app);
  AddKv(app);
  CompleteHelp(app);
}

void Cli::AddOutputOptions(CLI::App& app) {
  app.add_option("-o,--output", output_, "Output format")
      ->transform(CLI::IsMember({"text", "json"}, CLI::ignore_case));
  app.add_flag_callback(
      "--json", [this] { output_ = "json"; }, "The same as -o json");
}

absl::Status Cli::PrintResult(const absl::StatusOr<std::string>& text) const {
  KDB_RETURN_IF_ERROR(text.status());
  if (output_ == "json") {
    const nlohmann::json json{{"ok", true}, {"message", Trim(*text)}};
    std::cout << json.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) << '\n';
  } else {
    std::cout << *text;
  }
  return absl::OkStatus();
}

absl::Status Cli::Run() {
  // That command makes the files, or replaces expired ones.
  if (!certs_command_->parsed()) KDB_RETURN_IF_ERROR(LoadTls());
  return action_();
}

bool Cli::NeedsFloor() const {
  std::vector<std::string> words;
  for (const CLI::App* command = &app_; !command->get_subcommands().empty();) {
    command = command->get_subcommands().front();
    words.push_back(command->get_name());
  }
  return std::ranges::count(kCommandsThatNeedFloor, CLI::detail::join(words, " ")) > 0;
}

CLI::App* Cli::Command(CLI::App& parent, const std::string& name, const std::string& help,
                       Action action) {
  CLI::App* command = parent.add_subcommand(name, help);
  command->fallthrough();
  command->callback([this, action = std::move(action)] { action_ = action; });
  return command;
}

void Cli::AddClusterOption(CLI::App& command) {
  command.add_option("--cluster", cluster_id_,
                     "Cluster id; servers of other clusters refuse the call");
}

void Cli::AddStandalone(CLI::App& app) {
  // main runs it. This is for the list of commands, and for options that come before it.
  Command(
      app, "standalone", "Run one durable node for Redis clients, in the foreground",
      [] {
        return absl::InvalidArgumentError("write standalone first: kdbctl standalone --dir DIR");
      })
      ->fallthrough(false)
      ->prefix_command();
  CLI::App* health =
      Command(app, "health", "Check that a standalone node can serve writes",
              [this] { return PrintResult(ctl::RunHealth(health_dir_, if_running_)); });
  health->add_option("--dir", health_dir_,
                     "The node's data directory; needed only if several nodes run");
  health->add_flag("--if-running", if_running_, "Succeed if no standalone runs on this machine");
}

void Cli::AddDemo(CLI::App& app) {
  demo_.binaries = OwnDirectory();
  CLI::App* demo =
      Command(app, "demo", "Run a whole cluster on this machine, in the foreground", [this] {
        demo_.supervise = !no_supervise_;
        // Without flags its servers are plain, whatever KDB_TLS_DIR says.
        if (!demo_.meta_flags.empty()) demo_.tls = cluster_policy_;
        return ctl::RunDemo(demo_);
      });
  demo->add_option("--dir", demo_.dir, "Directory for data, logs and demo.json")
      ->capture_default_str();
  demo->add_option("--port", demo_.port, "Port of the first proxy")->capture_default_str();
  demo->add_option(
          "--groups", demo_.groups,
          "Number of shard groups. The first gets all slots; kdbctl rebalance spreads them")
      ->transform(kDecimal)
      ->capture_default_str();
  demo->add_option("--replicas", demo_.replicas, "Number of kv servers in each group")
      ->capture_default_str();
  demo->add_option("--proxies", demo_.proxies, "Number of proxies")->capture_default_str();
  demo->add_flag("--fresh", demo_.fresh, "Remove the data of earlier runs first");
  demo->add_flag("--no-supervise", no_supervise_, "Do not restart a server that dies");
  demo->add_option("--script", demo_.script,
                   "Transcript to run; it must join the group and move the slots itself");
  demo->add_flag("--check", demo_.check,
                 "Stop after the script; exit code 0 only if its output matched");
  demo->add_option("--binaries", demo_.binaries,
                   "Directory of the server programs (default: kdbctl's directory)");
  demo->add_option("--kv-flag", demo_.kv_flags,
                   "Extra argument for every kv server; may be repeated");
  demo->add_option("--meta-flag", demo_.meta_flags, "Like --kv-flag, for every meta server");
  demo->add_option("--proxy-flag", demo_.proxy_flags, "Like --kv-flag, for every proxy");
}

void Cli::AddShard(CLI::App& app) {
  CLI::App* shard = app.add_subcommand("shard", "Add and retire shard groups, and assign slots");
  shard->require_subcommand(1);
  shard->fallthrough();
  AddClusterOption(*shard);
  Command(*shard, "query", "List groups, members and slots",
          [this] { return ctl::Cluster(ClusterOptions()).Query(); });
  CLI::App* join =
      Command(*shard, "join",
              "Add a shard group of empty kv servers. The group owns no slots until rebalance or "
              "shard move",
              [this] {
                return ctl::Cluster(ClusterOptions()).Join(gid_, CLI::detail::split(servers_, ','));
              });
  join->add_option("gid", gid_, "Group id")->required()->transform(kShardGroup);
  join->add_option("servers", servers_, "host:port, comma-separated")
      ->required()
      ->transform(kAddresses);
  CLI::App* add =
      Command(*shard, "register", "Register the servers of a group without joining it", [this] {
        return ctl::Cluster(ClusterOptions()).Register(gid_, CLI::detail::split(servers_, ','));
      });
  add->add_option("gid", gid_, "Group id")->required()->transform(kShardGroup);
  add->add_option("servers", servers_, "host:port, comma-separated")
      ->required()
      ->transform(kAddresses);
  CLI::App* leave = Command(
      *shard, "leave",
      "Permanently retire a group that owns no slots. To empty a group, use rebalance --groups",
      [this] { return ctl::Cluster(ClusterOptions()).Leave(gid_); });
  leave->add_option("gid", gid_, "Group id")->required()->transform(kShardGroup);
  CLI::App* move =
      Command(*shard, "move", "Migrate slots and their keys to a group, and wait for the end",
              [this] { return Moves().Move(gid_, CLI::detail::join(ItemsOf(slots_), ",")); });
  move->add_option("gid", gid_, "Group id")->required()->transform(kShardGroup);
  move->add_option("slots", slots_, "0-1023, or a list 1,5,9-20")->required();
  AddNoWaitFlag(*move);
  move->add_flag("--pin", move_args_.pin,
                 "Keep rebalance and the balancer from moving these slots");
  Command(*shard, "unpin", "Let rebalance and the balancer move these slots again",
          [this] { return Moves().Unpin(CLI::detail::join(ItemsOf(slots_), ",")); })
      ->add_option("slots", slots_, "0-1023, or a list 1,5,9-20")
      ->required();
}

void Cli::AddNoWaitFlag(CLI::App& command) {
  command.add_flag(
      "--no-wait", move_args_.no_wait,
      "Return once the slot migrations have started; kdbctl moves shows their progress");
}

void Cli::AddScaling(CLI::App& app) {
  CLI::App* rebalance =
      Command(app, "rebalance",
              "Spread the slots over groups by size and load. The plan migrates little data",
              [this] { return Rebalance(); });
  AddClusterOption(*rebalance);
  listed_groups_ = rebalance->add_option(
      "--groups", groups_,
      "Ids of the groups to keep, as in 1,2,3; not a count. Any other group is emptied and "
      "permanently retired (default: all joined groups that are not leaving)");
  rebalance->add_flag("--only-databases", move_args_.only_databases,
                      "Pin database 0 to its group, and spread only the databases 1 to 15 that "
                      "have keys. Job queues without hash tags keep their speed");
  rebalance->add_flag("-y,--yes", move_args_.yes,
                      "Retire groups without the question at a terminal");
  rebalance->add_flag("--dry-run", move_args_.dry_run,
                      "Change nothing; show the plan, each group's bytes and load, and the "
                      "commands whose keys were in several slots");
  AddNoWaitFlag(*rebalance);
  AddClusterOption(*Command(app, "rounds",
                            "Show the keys that cause cross-shard transactions. A hash tag can "
                            "keep such keys in one group",
                            [this] { return Moves().ListRounds(); }));
  CLI::App* moves = app.add_subcommand("moves", "Show or cancel slot migrations");
  moves->fallthrough();
  AddClusterOption(*moves);
  CLI::App* cancel = Command(
      *moves, "cancel", "Cancel slot migrations. Slots that have moved stay with their new group",
      [this] { return Moves().Cancel(plan_); });
  cancel->add_option("plan", plan_, "Plan id, as shown by kdbctl moves; omitted: all")
      ->transform(kDecimal);
  moves->callback([this, cancel] {
    if (!cancel->parsed()) action_ = [this] { return Moves().List(); };
  });
}

CLI::App* Cli::AddMemberCommand(CLI::App& member, const std::string& name, const std::string& help,
                                Action action) {
  CLI::App* command = Command(member, name, help, std::move(action));
  command->add_option("gid", gid_, "Group id, or meta")->required()->transform(kAnyGroup);
  return command;
}

void Cli::AddMembers(CLI::App& app) {
  constexpr const char* kMember = "Member id, as shown by member list";
  constexpr const char* kNewServer =
      "host:port of a running server with an empty data directory. A member is identified by its "
      "directory: after a wipe, the server is a new member, even at the same address";
  CLI::App* member =
      app.add_subcommand("member",
                         "List, add, replace or remove the members of a group. The group's leader "
                         "makes one change at a time; calls can be repeated safely");
  member->require_subcommand(1);
  member->fallthrough();
  member
      ->add_option("--server", member_args_.server,
                   "A member of the group, to contact instead of meta")
      ->transform(kAddresses);
  AddClusterOption(*member);
  CLI::App* list = Command(*member, "list", "Show members as seen by their leader", [this] {
    return listed_group_->count() > 0 ? Members().List(gid_) : Members().ListAll();
  });
  listed_group_ =
      list->add_option("gid", gid_, "Group id, or meta; omitted: all groups")->transform(kAnyGroup);
  CLI::App* add = AddMemberCommand(
      *member, "add", "Add a server as a learner; it becomes a voter once it has caught up",
      [this] { return Members().Add(gid_, address_); });
  add->add_option("server", address_, kNewServer)->required()->transform(kAddresses);
  CLI::App* replace =
      AddMemberCommand(*member, "replace",
                       "Replace a dead, damaged or wiped member. The new server joins as a "
                       "learner, and takes the member's place once it has caught up",
                       [this] { return Members().Replace(gid_, member_, address_); });
  replace->add_option("member", member_, kMember)->required()->transform(kDecimal);
  replace->add_option("server", address_, kNewServer)->required()->transform(kAddresses);
  for (CLI::App* command : {add, replace}) {
    command->add_flag(
        "--wait", member_args_.wait,
        "Wait until the new member votes and any replaced member is removed, or until --timeout");
  }
  AddMemberCommand(*member, "remove", "Remove a member; stop its server afterwards",
                   [this] { return Members().Remove(gid_, member_); })
      ->add_option("member", member_, kMember)
      ->required()
      ->transform(kDecimal);
  CLI::App* update = AddMemberCommand(*member, "update", "Change the address of a member's server",
                                      [this] { return Members().Update(gid_, member_, address_); });
  update->add_option("member", member_, kMember)->required()->transform(kDecimal);
  update
      ->add_option("server", address_,
                   "host:port where the server now runs with the member's data directory")
      ->required()
      ->transform(kAddresses);
}

void Cli::AddLeadership(CLI::App& app) {
  CLI::App* transfer =
      Command(app, "transfer-leader", "Transfer leadership of a group to a member",
              [this] { return ctl::Cluster(ClusterOptions()).TransferLeader(gid_, member_); });
  CLI::App* cordon = Command(app, "cordon",
                             "Keep a member from leading, as before a planned restart. The member "
                             "hands leadership over, and leads only while no other member can",
                             [this] { return Cordon(); });
  cordon
      ->add_option("--ttl", cordon_ttl_,
                   "Duration of the cordon from now; repeat the command to extend it")
      ->capture_default_str();
  CLI::App* uncordon =
      Command(app, "uncordon", "Let a cordoned member lead again", [this] { return Uncordon(); });
  for (CLI::App* command : {transfer, cordon, uncordon}) {
    AddClusterOption(*command);
    command->add_option("gid", gid_, "Group id, or meta")->required()->transform(kAnyGroup);
    command->add_option("member", member_, "Member id, as shown by status")
        ->required()
        ->transform(kDecimal);
  }
}

void Cli::AddMaintenance(CLI::App& app) {
  CLI::App* status =
      Command(app, "status", "Show each group's members, leader, lag and size, and any problems",
              [this] { return ctl::Cluster(ClusterOptions()).Status(check_status_); });
  AddClusterOption(*status);
  status->add_flag("--check", check_status_,
                   "Exit with 1 if commands can fail, as without a leader or in a full database");
  CLI::App* bootstrap =
      Command(app, "bootstrap", "Form the meta group from servers; done once per cluster", [this] {
        return ctl::Cluster(ClusterOptions()).Bootstrap(CLI::detail::split(servers_, ','));
      });
  bootstrap->add_option("servers", servers_, "host:port of all meta servers, comma-separated")
      ->required()
      ->transform(kAddresses);
  CLI::App* level =
      Command(app, "log-level", "Change the log level of a running kv or meta server",
              [this] { return ctl::Cluster(ClusterOptions()).SetLogLevel(address_, level_); });
  AddClusterOption(*level);
  level->add_option("server", address_, "host:port of the server's gRPC port")
      ->required()
      ->transform(kAddresses);
  level->add_option("level", level_, "trace, debug, info, warn or error")
      ->required()
      ->transform(CLI::IsMember({"trace", "debug", "info", "warn", "error"}, CLI::ignore_case));
}

void Cli::AddTop(CLI::App& app) {
  CLI::App* top =
      Command(app, "top", "Show hot keys, and the size and load of groups, databases and slots",
              [this] { return ctl::RunTop(ClusterOptions(), top_, terminal_); });
  AddClusterOption(*top);
  top->add_flag("--once", top_.once, "Print one page, as with -o json or in a pipe");
  config::AcceptDuration(top->add_option("--interval", top_.interval_s,
                                         "Time between refreshes, in seconds or as in 1m"))
      ->check(CLI::Range(1, 3600))
      ->capture_default_str();
  top->add_option("--rows", top_.rows, "Maximum number of slots, and of hot keys")
      ->check(CLI::Range(1, 1024))
      ->transform(kDecimal)
      ->capture_default_str();
}

void Cli::AddCompare(CLI::App& app) {
  CLI::App* compare = Command(app, "compare",
                              "Check that the replicas of a group have the same data. This command "
                              "only reports, and stops no member",
                              [this] {
                                ctl::CompareArgs args;
                                if (compared_group_->count() > 0) args.gid = gid_;
                                if (timeout_->count() > 0)
                                  args.limit = std::chrono::seconds(timeout_s_);
                                return ctl::CompareReplicas(ClusterOptions(), args);
                              });
  AddClusterOption(*compare);
  compared_group_ = compare->add_option("gid", gid_, "Group id, or meta; omitted: all groups")
                        ->transform(kAnyGroup);
}

void Cli::AddCompact(CLI::App& app) {
  CLI::App* compact =
      Command(app, "compact",
              "Free the disk space of deleted and overwritten data. All members of the group "
              "rewrite their tables in the background, and the command does not wait for that",
              [this] { return ctl::CompactGroup(ClusterOptions(), gid_); });
  AddClusterOption(*compact);
  compact->add_option("gid", gid_, "Group id, or meta; a standalone has group 1")
      ->required()
      ->transform(kAnyGroup);
}

void Cli::AddReport(CLI::App& app) {
  report_.version = process::kVersion;
  CLI::App* report = Command(
      app, "report",
      "Collect status, settings and metrics for a bug report. The archive has no secrets", [this] {
        report_.admin = config::SplitList(admin_);
        return ctl::RunReport(ClusterOptions(), report_, terminal_);
      });
  AddClusterOption(*report);
  report->add_option("file", report_.path, "The tar.gz file to write; -: standard output")
      ->required();
  report
      ->add_option("--admin", admin_,
                   "Admin ports of proxies, and of servers that do not use the default ports, "
                   "comma-separated. A name stands for all its addresses")
      ->transform(kAddresses)
      ->envname("KDB_ADMIN");
  report->add_option("--demo", report_.demo_dir,
                     "Directory of a running kdbctl demo: report on its servers");
}

void Cli::AddUsers(CLI::App& app) {
  CLI::App* user = app.add_subcommand(
      "user",
      "List, change or import ACL users. These commands talk to meta, so they need no proxy");
  user->require_subcommand(1);
  user->fallthrough();
  AddClusterOption(*user);
  Command(*user, "list", "List users and their rules, without password hashes",
          [this] { return ctl::UserCommands(ClusterOptions()).List(); });
  CLI::App* set = Command(*user, "set", "Create or change a user, as ACL SETUSER does",
                          [this] { return SetUser(); });
  CLI::App* remove = Command(
      *user, "delete", "Delete a user. The user default returns to the proxies' password-file",
      [this] { return ctl::UserCommands(ClusterOptions()).Delete(user_name_); });
  for (CLI::App* command : {set, remove})
    command->add_option("name", user_name_, "User name")->required();
  set->add_option("rules", user_rules_,
                  "Rules in one pair of quotes, as in 'on >secret ~app:* +@all -@dangerous'; "
                  "-: read them from standard input")
      ->required();
  CLI::App* import = Command(*user, "import", "Import users from Redis or Valkey", [this] {
    return ctl::UserCommands(ClusterOptions()).Import(users_file_, users_dry_run_);
  });
  import
      ->add_option("file", users_file_,
                   "An ACL file, or the output of ACL LIST; -: read standard input")
      ->required();
  import->add_flag("--dry-run", users_dry_run_, "Check the file, and change nothing");
}

absl::Status Cli::SetUser() const {
  std::string rules = CLI::detail::join(user_rules_, " ");
  if (rules == "-") rules.assign(std::istreambuf_iterator<char>(std::cin), {});
  return ctl::UserCommands(ClusterOptions()).Set(user_name_, rules);
}

void Cli::AddKv(CLI::App& app) {
  CLI::App* get = Command(app, "get", "Print a key's value", [this] { return Kv().Get(key_); });
  get->add_option("key", key_, "Key in database 0")->required();
  CLI::App* put = Command(app, "put", "Set a key",
                          [this] { return Kv().Put(key_, value_, static_cast<int64_t>(ttl_ms_)); });
  put->add_option("key", key_, "Key in database 0")->required();
  put->add_option("value", value_, "String to store")->required();
  config::AcceptDuration(
      put->add_option("--ttl-ms", ttl_ms_,
                      "Time until the key expires, in milliseconds or as in 10m"),
      std::chrono::milliseconds(1));
  CLI::App* del = Command(app, "del", "Delete a key", [this] { return Kv().Delete(key_); });
  del->add_option("key", key_, "Key in database 0")->required();
  CLI::App* scan = Command(app, "scan", "Print keys and values in key order",
                           [this] { return Kv().Scan(scan_); });
  scan->add_option("--start", scan_.start, "First key");
  scan->add_option("--end", scan_.end, "End of the range (not included)");
  scan->add_option("--prefix", scan_.prefix, "Only keys with this prefix");
  scan->add_flag("--reverse", scan_.reverse, "Descending key order");
  scan->add_flag("--keys-only", scan_.keys_only, "Print keys without values");
  scan->add_option("--limit", scan_.limit, "Maximum number of keys; 0: all");
}

absl::Status Cli::Cordon() const {
  KDB_ASSIGN_OR_RETURN(std::chrono::milliseconds ttl, config::ParseDuration(cordon_ttl_));
  metapb::CordonRequest request;
  request.set_gid(gid_);
  request.set_member(member_);
  request.set_ttl_ms(static_cast<uint64_t>(ttl.count()));
  return ctl::Cluster(ClusterOptions()).Cordon(request);
}

absl::Status Cli::Uncordon() const {
  metapb::UncordonRequest request;
  request.set_gid(gid_);
  request.set_member(member_);
  return ctl::Cluster(ClusterOptions()).Uncordon(request);
}

ctl::ClusterOptions Cli::ClusterOptions() const {
  const std::chrono::seconds timeout(timeout_s_);
  // Who names a time may have just started the servers; else the address may be wrong.
  return {.meta = meta_,
          .cluster_id = cluster_id_,
          .timeout = timeout,
          .connect = timeout_->count() > 0 ? timeout : kUnreachable,
          .output = output_ == "json" ? ctl::Output::kJson : ctl::Output::kText,
          .tls = cluster_policy_,
          .needs_floor = NeedsFloor()};
}

ctl::MoveCommands Cli::Moves() {
  if (timeout_->count() > 0) move_args_.limit = std::chrono::seconds(timeout_s_);
  return {ClusterOptions(), move_args_, terminal_};
}

absl::Status Cli::Rebalance() {
  if (listed_groups_->count() == 0) return Moves().Rebalance({});
  KDB_ASSIGN_OR_RETURN(const std::vector<uint64_t> gids, ctl::ParseGroups(ItemsOf(groups_)));
  return Moves().Rebalance(gids);
}

ctl::KvCommands Cli::Kv() const {
  ctl::KvCommands commands(proxy_, password_, std::chrono::seconds(timeout_s_),
                           output_ == "json" ? ctl::Output::kJson : ctl::Output::kText,
                           proxy_policy_);
  commands.SetUser(user_);
  return commands;
}

}  // namespace kdb
