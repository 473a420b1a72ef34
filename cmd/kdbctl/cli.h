// kdbctl's command line: which words call what.
#pragma once

#include <CLI/CLI.hpp>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "pkg/ctl/certs.h"
#include "pkg/ctl/cluster.h"
#include "pkg/ctl/demo/demo.h"
#include "pkg/ctl/kv_commands.h"
#include "pkg/ctl/limits/database_commands.h"
#include "pkg/ctl/member_commands.h"
#include "pkg/ctl/moves/move_commands.h"
#include "pkg/ctl/report/report.h"
#include "pkg/ctl/role/role_commands.h"
#include "pkg/ctl/terminal.h"
#include "pkg/ctl/top/top.h"
#include "pkg/ctl/user_commands.h"
#include "pkg/tls/files.h"

namespace kdb {

// The directory of this program, where the servers' programs are, too.
std::string OwnDirectory();

// Groups kdbctl's commands by task, and adds their examples and the names of options' values.
void CompleteHelp(CLI::App& app);

// Binds options and subcommands to `app`; after a parse, Run calls what was asked for.
class Cli {
 public:
  explicit Cli(CLI::App& app);
  absl::Status Run();
  // Whether the parsed command is refused in a cluster below the floor.
  bool NeedsFloor() const;

 private:
  using Action = std::function<absl::Status()>;

  CLI::App* Command(CLI::App& parent, const std::string& name, const std::string& help,
                    Action action);
  void AddOutputOptions(CLI::App& app);
  void AddTlsOptions(CLI::App& app);
  void AddCerts(CLI::App& app);
  void AddStandalone(CLI::App& app);
  void AddDemo(CLI::App& app);
  void AddShard(CLI::App& app);
  void AddScaling(CLI::App& app);
  void AddBalance(CLI::App& app);
  void AddNoWaitFlag(CLI::App& command);
  void AddMaintenance(CLI::App& app);
  void AddTop(CLI::App& app);
  void AddCompare(CLI::App& app);
  void AddCompact(CLI::App& app);
  void AddRecover(CLI::App& app);
  void AddRescue(CLI::App& app);
  void AddDemote(CLI::App& app);
  void AddPromote(CLI::App& app);
  void AddReport(CLI::App& app);
  void AddLeadership(CLI::App& app);
  void AddUpgrade(CLI::App& app);
  void AddMembers(CLI::App& app);
  // All but list name their group.
  CLI::App* AddMemberCommand(CLI::App& member, const std::string& name, const std::string& help,
                             Action action);
  void AddUsers(CLI::App& app);
  void AddDatabases(CLI::App& app);
  void AddKv(CLI::App& app);
  void AddClusterOption(CLI::App& command);

  ctl::ClusterOptions ClusterOptions() const;
  // Prints the text, or a JSON object with the text as its "message".
  absl::Status PrintResult(const absl::StatusOr<std::string>& text) const;
  absl::Status SetUser() const;
  absl::Status Cordon() const;
  absl::Status Uncordon() const;
  ctl::MemberCommands Members() const { return {ClusterOptions(), member_args_}; }
  ctl::MoveCommands Moves();
  absl::Status Rebalance();
  absl::Status Recover() const;
  absl::Status Rescue(const std::vector<std::string>& args) const;
  ctl::KvCommands Kv() const;
  ctl::RoleCommands Roles();
  absl::Status UndoDemotion();
  absl::Status LoadTls();
  static absl::StatusOr<tls::Policy> LoadClusterTls(const std::string& dir);

  const CLI::App& app_;
  Action action_;
  std::vector<std::string> meta_ = {"127.0.0.1:12326", "127.0.0.1:12327", "127.0.0.1:12328"};
  std::string proxy_ = "127.0.0.1:12316";
  std::string user_, password_;
  std::string output_ = "text";
  std::string cluster_id_;
  uint64_t timeout_s_ = 10;
  CLI::Option* timeout_ = nullptr;

  std::string tls_dir_;
  bool proxy_tls_ = false;
  tls::ClientFiles proxy_files_;
  tls::Policy cluster_policy_, proxy_policy_;
  CLI::App* certs_command_ = nullptr;

  ctl::CertsArgs certs_;
  std::string health_dir_;
  bool if_running_ = false;
  bool check_status_ = false;
  ctl::DemoOptions demo_;
  bool no_supervise_ = false;
  uint64_t gid_ = 0;
  uint64_t member_ = 0;
  std::string servers_, address_, level_;
  std::vector<std::string> slots_, groups_;
  CLI::Option* listed_groups_ = nullptr;
  uint64_t plan_ = 0;
  ctl::MoveArgs move_args_;
  ctl::ProcessTerminal terminal_;
  std::string cordon_ttl_ = "5m";
  ctl::MemberArgs member_args_;
  CLI::Option* listed_group_ = nullptr;
  CLI::Option* compared_group_ = nullptr;
  std::string user_name_;
  std::vector<std::string> user_rules_;
  std::string users_file_;
  bool users_dry_run_ = false;
  ctl::LimitArgs limit_;
  std::string limit_unit_;
  std::string key_, value_;
  uint64_t ttl_ms_ = 0;
  ctl::ScanArgs scan_;
  ctl::TopArgs top_;
  ctl::ReportArgs report_;
  std::string admin_;
  std::string kv_servers_;
  CLI::Option* lost_groups_ = nullptr;
  bool accept_data_loss_ = false;
  bool moved_ = false;
  bool finalize_ = false;
  ctl::RoleArgs role_;
  bool undo_role_ = false;  // demote --undo, or promote --cancel
  std::string successor_tls_dir_;
};

}  // namespace kdb
