// kdb-sim: runs simulations of whole clusters, and repeats those that failed.

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <CLI/CLI.hpp>
#include <cstdio>
#include <thread>

#include "pkg/base/random.h"
#include "pkg/shard/slot.h"
#include "pkg/testing/sim/runner/suite.h"
#include "pkg/testing/sim/simulation.h"
#include "pkg/testing/sim/traffic.h"

namespace kdb::sim {
namespace {

constexpr int kFailed = 1;
constexpr int kError = 2;
constexpr size_t kTraceLines = 50;
constexpr char kExitCodes[] = "Exit status: 0: all is well, 1: a run failed, else: an error.";

int Fail(const absl::Status& status) {
  fmt::print(stderr, "kdb-sim: {}\n", std::string(status.message()));
  return kError;
}

std::string Line(const std::vector<std::string>& words) {
  return fmt::format("{}", fmt::join(words, " "));
}

// A broken invariant ends the process, so each line is printed at once.
Report RunWithTrace(const Scenario& scenario) {
  std::setvbuf(stdout, nullptr, _IOLBF, BUFSIZ);
  fmt::print("{}\n", scenario.ToText());
  return sim::Run(scenario, true);
}

// The runner's limits end a scenario that hangs.
void PrintEndOfTrace(const Scenario& scenario) {
  fmt::print("{}", ProcessRunner(1, RunWithTrace).RunOne(scenario).LastLines(kTraceLines));
}

struct RunFlags {
  SuiteOptions suite;
  std::vector<std::string> settings;
  int jobs = static_cast<int>(std::max(1u, std::thread::hardware_concurrency()));
  int64_t minimize_seconds = 60;
};

CLI::App* AddRun(CLI::App& app, RunFlags* flags) {
  CLI::App* run = app.add_subcommand("run", "Run many seeds, each in a process of its own");
  SuiteOptions& suite = flags->suite;
  // Short enough to type.
  suite.first = SystemSeed() % 1'000'000'000;
  run->add_option("--seeds", suite.seeds, "How many seeds")->default_val(300);
  run->add_option("--first", suite.first, "The first of them; random by default");
  run->add_option("settings", flags->settings,
                  "NAME=VALUE, as failed runs print them: for all seeds, whatever they draw");
  CLI::Option* known =
      run->add_option("--known", suite.list, "File of scenarios to run first, one a line");
  run->add_flag("--keep", suite.keep, "Add failures to that file")->needs(known);
  run->add_option("--failures", suite.failures,
                  "File that gets each failure at once, with its output; --known reads it")
      ->default_val("sim-failures.txt");
  run->add_option("--jobs", flags->jobs, "How many at a time; one per core by default")
      ->check(CLI::PositiveNumber);
  run->add_option("--minimize", flags->minimize_seconds,
                  "Seconds to spend on making a failing scenario smaller; 0: none")
      ->capture_default_str()
      ->check(CLI::NonNegativeNumber);
  run->add_flag("--until-failure", suite.until_failure, "Stop at the first that fails");
  run->footer(
      std::string(kExitCodes) +
      "\nThe last line on stdout is the result in JSON: runs, operations, failed and, of the "
      "first failure,\nscenario and what. With --until-failure, runs counts up to that one.");
  return run;
}

int Run(RunFlags flags, const std::string& program) {
  if (!flags.suite.list.empty()) {
    absl::StatusOr<std::vector<Scenario>> known = ReadScenarios(flags.suite.list);
    if (!known.ok()) return Fail(known.status());
    flags.suite.known = *std::move(known);
  }
  const std::string settings = Line(flags.settings);
  const absl::Status valid = Scenario::FromSeed(flags.suite.first).With(settings).status();
  if (!valid.ok()) return Fail(valid);
  flags.suite.draw = [settings](uint64_t seed) { return *Scenario::FromSeed(seed).With(settings); };
  flags.suite.all_kinds = flags.settings.empty();
  flags.suite.minimize = std::chrono::seconds(flags.minimize_seconds);
  flags.suite.replay = program + " replay";
  flags.suite.trace = PrintEndOfTrace;
  ProcessRunner runner(flags.jobs, [](const Scenario& s) { return sim::Run(s, false); });
  return RunSuite(runner, flags.suite) ? 0 : kFailed;
}

int Replay(const std::vector<std::string>& words) {
  uint64_t seed = 0;
  absl::StatusOr<Scenario> scenario =
      CLI::detail::lexical_cast(words[0], seed)
          ? Scenario::FromSeed(seed).With(Line({words.begin() + 1, words.end()}))
          : Scenario::Parse(Line(words));
  if (!scenario.ok()) return Fail(scenario.status());
  Report report = RunWithTrace(*scenario);
  fmt::print("{} calls, {} unknown, {} timed out; trace {:016x}\n{}\n", report.calls,
             report.unknown, report.timeouts, report.trace_hash, fmt::join(report.problems, "\n"));
  return report.problems.empty() ? 0 : kFailed;
}

int Traffic(int groups) {
  const absl::StatusOr<std::string> table = MeasureTraffic(groups);
  if (!table.ok()) return Fail(table.status());
  fmt::print("{}", *table);
  return 0;
}

int Main(int argc, char** argv) {
  CLI::App app("Simulates whole clusters under faults, deterministically.", "kdb-sim");
  app.require_subcommand(1);
  RunFlags flags;
  CLI::App* run = AddRun(app, &flags);
  std::vector<std::string> words;
  CLI::App* replay = app.add_subcommand("replay", "Run one scenario and print what happens");
  replay
      ->add_option("scenario", words,
                   "A seed, with settings if need be, or what a failed run printed")
      ->required();
  replay->footer(kExitCodes);
  int groups = 256;
  CLI::App* traffic =
      app.add_subcommand("traffic", "Measure meta's traffic, idle and in a rebalance");
  traffic->add_option("--groups", groups, "Shard groups, of three servers each")
      ->capture_default_str()
      ->check(CLI::Range(2, int{shard::kSlots}));
  CLI11_PARSE(app, argc, argv);
  if (traffic->parsed()) return Traffic(groups);
  return run->parsed() ? Run(std::move(flags), argv[0]) : Replay(words);
}

}  // namespace
}  // namespace kdb::sim

int main(int argc, char** argv) { return kdb::sim::Main(argc, argv); }
