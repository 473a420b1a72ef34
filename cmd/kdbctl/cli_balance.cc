// The command line of kdbctl balance.
#include "cmd/kdbctl/cli.h"

namespace kdb {

void Cli::AddBalance(CLI::App& app) {
  CLI::App* balance =
      app.add_subcommand("balance", "Turn automatic slot balancing on or off, or show its state");
  balance->fallthrough()->require_subcommand(0, 1);
  AddClusterOption(*balance);
  Command(*balance, "on", "Move slots away from a group that stays 20 % above the mean",
          [this] { return Moves().SwitchBalance(true); });
  Command(*balance, "off", "Start no more slot migrations",
          [this] { return Moves().SwitchBalance(false); });
  const Action status = [this] { return Moves().ShowBalance(); };
  Command(*balance, "status", "Show the balancer's state, pinned slots, and recent slot migrations",
          status);
  balance->callback([this, balance, status] {
    if (balance->get_subcommands().empty()) action_ = status;
  });
}

}  // namespace kdb
