// The command line of kdbctl balance.
#include "cmd/kdbctl/cli.h"

namespace kdb {

void Cli::AddBalance(CLI::App& app) {
  CLI::App* balance = app.add_subcommand("balance", "Let the cluster move slots by itself");
  balance->fallthrough()->require_subcommand(0, 1);
  AddClusterOption(*balance);
  Command(*balance, "on", "Move slots away from a group that stays 20 % above the mean",
          [this] { return Moves().SwitchBalance(true); });
  Command(*balance, "off", "Start no more moves", [this] { return Moves().SwitchBalance(false); });
  const Action status = [this] { return Moves().ShowBalance(); };
  Command(*balance, "status", "Show the state, the pins, and the reasons of recent moves", status);
  balance->callback([this, balance, status] {
    if (balance->get_subcommands().empty()) action_ = status;
  });
}

}  // namespace kdb
