// The command line of kdbctl upgrade.
#include "cmd/kdbctl/cli.h"
#include "pkg/ctl/upgrade/upgrade_commands.h"

namespace kdb {

void Cli::AddUpgrade(CLI::App& app) {
  CLI::App* upgrade =
      app.add_subcommand("upgrade", "Show whether an upgrade can be rolled back, or finalize it");
  upgrade->fallthrough()->require_subcommand(1);
  AddClusterOption(*upgrade);
  Command(*upgrade, "status",
          "Show whether a rollback is possible, and what finalization waits for",
          [this] { return ctl::UpgradeCommands(ClusterOptions(), terminal_).Status(); });
  Command(*upgrade, "finalize",
          "Raise the feature version now, which rules out a rollback. All servers must be up, and "
          "all servers and proxies must run the new release",
          [this] { return ctl::UpgradeCommands(ClusterOptions(), terminal_).Finalize(finalize_); })
      ->add_flag("-y,--yes", finalize_,
                 "Confirm that the previous release can never run on this data again");
}

}  // namespace kdb
