// kdbctl: the administrator's command line, and the supervisor of a demo or a standalone.

#include "cmd/kdbctl/cli.h"
#include "cmd/kdbctl/standalone_main.h"
#include "cmd/process/process.h"
#include "pkg/config/command_line.h"

int main(int argc, char** argv) {
  if (const auto code = kdb::RunStandaloneOrEntryPoint(argc, argv)) return *code;
  kdb::BlockKdbctlSignals();

  CLI::App app("Administers an ERaftKDB cluster.", "kdbctl");
  app.set_version_flag("--version", std::string("kdbctl ") + kdb::process::kVersion);
  kdb::Cli cli(app);
  if (const auto code = kdb::config::ParseCommandLine(app, argc, argv)) return *code;
  absl::Status status = cli.Run();
  return status.ok() ? 0 : kdb::process::Fail("kdbctl", status);
}
