// kdb-mutants: proof that the simulation's checks can fail. Switches the known bugs of
// mutants.h on, one at a time, and looks for the seeds that show them.
//
// The table says how many seeds that took. To see the last of N, by a program of the same build:
//   KDB_MUTANT=name kdb-sim replay N-1 [its settings]
//   KDB_MUTANT=name KDB_SEED=N raft_test --gtest_filter='SimulationTest.*'  (Finder::kCore)
//   KDB_MUTANT=name KDB_SEED=N raft_test --gtest_filter='LeaseSim*'         (Finder::kLease)
//   KDB_MUTANT=name KDB_SEED=N determinism_test                             (Finder::kLog)
#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <iterator>
#include <regex>
#include <string>
#include <thread>

#include "pkg/base/check.h"
#include "pkg/testing/sim/mutants/mutants.h"
#include "pkg/testing/sim/runner/process.h"

namespace kdb::sim {
namespace {

// Without a mutant nothing may fail: else the seeds below would prove nothing.
constexpr Mutant kControls[] = {{"", "", Finder::kCluster, 100, ""},
                                {"", "", Finder::kCore, 200, ""},
                                {"", "", Finder::kLease, 100, ""},
                                {"", "", Finder::kLog, 2, ""}};

struct Flags {
  int jobs = 1;
  std::vector<std::string> only;
  std::string report;
};

struct Verdict {
  uint64_t seeds = 0;     // up to the one that shows it; all when none does
  std::string found_by;   // what the check said; empty: none did
  std::string unrelated;  // the first failure that is not about the mutant
};

// Runs one seed of a test program.
Report RunProgram(const char* command, uint64_t seed) {
  // NOLINTNEXTLINE(concurrency-mt-unsafe): the process has one thread
  setenv("KDB_SEED", std::to_string(seed + 1).c_str(), 1);  // it has no seed 0
  const int status = std::system(command);
  KDB_CHECK(status == 0, "wait status {}", status);
  return {};
}

// Returns the shell command that starts the finder's tests, or null if it is a simulation.
const char* UnitTestProgram(Finder finder) {
  switch (finder) {
    case Finder::kBackupTest:
      return KDB_BACKUP_TEST;
    case Finder::kKvTest:
      return KDB_KV_TEST;
    case Finder::kServerTest:
      return KDB_SERVER_TEST;
    case Finder::kMemberTest:
      return KDB_MEMBER_TEST;
    case Finder::kNetTest:
      return KDB_NET_TEST;
    case Finder::kProxyTest:
      return KDB_PROXY_TEST;
    case Finder::kRoundsTest:
      return KDB_ROUNDS_TEST;
    case Finder::kRoutingTest:
      return KDB_ROUTING_TEST;
    case Finder::kRpcTest:
      return KDB_RPC_TEST;
    case Finder::kRaftTest:
      return KDB_RAFT_TEST;
    case Finder::kSnapshotTest:
      return KDB_SNAPSHOT_TEST;
    case Finder::kSimTest:
      return KDB_SIM_TEST;
    case Finder::kNodeTest:
      return KDB_TESTING_TEST;
    default:
      return nullptr;
  }
}

Report RunFinder(const Mutant& mutant, const Scenario& scenario) {
  const Finder finder = mutant.finder;
  if (finder == Finder::kCluster) return sim::Run(scenario, false);
  if (const char* program = UnitTestProgram(finder); program != nullptr) {
    const std::string command = fmt::format("{} '--gtest_filter={}'", program, mutant.found_by);
    return RunProgram(command.c_str(), scenario.seed);
  }
  if (finder == Finder::kLease) {
    return RunProgram(KDB_RAFT_TEST " '--gtest_filter=LeaseSim*'", scenario.seed);
  }
  return RunProgram(finder == Finder::kCore ? KDB_RAFT_TEST " '--gtest_filter=SimulationTest.*'"
                                            : KDB_DETERMINISM_TEST
                        " '--gtest_filter=*ReplicasAgree'",
                    scenario.seed);
}

std::string_view NameOf(Finder finder) {
  if (finder == Finder::kCluster) return "cluster";
  if (UnitTestProgram(finder) != nullptr) return "a unit test";
  if (finder == Finder::kLease) return "pkg/raft with clocks";
  return finder == Finder::kCore ? "pkg/raft" : "one log";
}

// Runs seeds until one fails by a check that the mutant is expected to fail.
class Hunt {
 public:
  Hunt(const Mutant& mutant, int jobs)
      : mutant_(mutant), expected_(mutant.found_by.begin(), mutant.found_by.end()), jobs_(jobs) {}

  Verdict Run() {
    ProcessRunner runner(jobs_, [this](const Scenario& scenario) {
      // In a process of its own, before anything asks which mutant is active.
      // NOLINTNEXTLINE(concurrency-mt-unsafe): it has one thread
      if (!mutant_.name.empty()) setenv("KDB_MUTANT", std::string(mutant_.name).c_str(), 1);
      return RunFinder(mutant_, scenario);
    });
    verdict_.seeds = static_cast<uint64_t>(mutant_.seeds);
    runner.Run(
        [this]() -> std::optional<Scenario> {
          if (next_ >= verdict_.seeds) return std::nullopt;
          return Scenario::FromSeed(next_++).With(mutant_.settings).value();
        },
        [this](uint64_t seed, const Result& result) { Judge(seed, result); });
    return std::move(verdict_);
  }

 private:
  void Judge(uint64_t seed, const Result& result) {
    if (!result.failed()) return;
    const std::string what = result.Explain();
    std::smatch match;
    if (mutant_.found_by.empty() || !std::regex_search(what, match, expected_)) {
      if (verdict_.unrelated.empty()) {
        verdict_.unrelated = fmt::format("seed {}: {}", seed, result.Summary());
      }
    } else if (seed < verdict_.seeds) {
      verdict_.seeds = seed + 1;
      verdict_.found_by = match.str();
    }
  }

  const Mutant& mutant_;
  const std::regex expected_;
  const int jobs_;
  uint64_t next_ = 0;
  Verdict verdict_;
};

// The table, on stdout as it comes and in the file at the end.
class Table {
 public:
  Table() {
    Add("| mutant | breaks | simulation | seeds | found by |");
    Add("| --- | --- | --- | --- | --- |");
  }

  void Add(const std::string& row) {
    fmt::print("{}\n", row);
    std::fflush(stdout);
    text_ += row + "\n";
  }
  bool WriteTo(const std::string& path) const {
    return path.empty() || (std::ofstream(path) << text_).flush().good();
  }

 private:
  std::string text_;
};

// Whether it is as it should be: a mutant is found, nothing else is.
bool Test(const Mutant& mutant, int jobs, Table& table) {
  const bool control = mutant.name.empty();
  const Verdict verdict = Hunt(mutant, jobs).Run();
  std::string found_by = verdict.found_by;
  if (found_by.empty()) found_by = control ? "nothing, as it should be" : "**SURVIVED**";
  const bool good = control ? verdict.unrelated.empty() : !verdict.found_by.empty();
  if (!good && !verdict.unrelated.empty()) found_by = "**UNRELATED**: " + verdict.unrelated;
  table.Add(fmt::format("| {} | {} | {} | {} of {} | {} |", control ? "none" : mutant.name,
                        control ? "nothing" : mutant.breaks, NameOf(mutant.finder), verdict.seeds,
                        mutant.seeds, found_by));
  return good;
}

bool Wanted(const Mutant& mutant, const std::vector<std::string>& only) {
  return only.empty() || std::find(only.begin(), only.end(), mutant.name) != only.end();
}

int Main(int argc, char** argv) {
  CLI::App app("Finds known bugs by simulation: proof that its checks can fail.", "kdb-mutants");
  Flags flags;
  flags.jobs = static_cast<int>(std::max(1u, std::thread::hardware_concurrency()));
  std::vector<std::string> names;
  for (const Mutant& mutant : kMutants) names.emplace_back(mutant.name);
  app.add_option("mutant", flags.only, "Which; all by default, after a control without any")
      ->check(CLI::IsMember(names));
  app.add_option("--jobs", flags.jobs, "Seeds at a time; one per core by default")
      ->check(CLI::PositiveNumber);
  app.add_option("--report", flags.report, "File that the table is written to");
  app.footer(
      "Exit status: 0: all were found, 1: one was not, or a run without any failed, 2: the report "
      "cannot be written.");
  CLI11_PARSE(app, argc, argv);

  Table table;
  int survived = 0;
  for (const Mutant& control : kControls) {
    if (flags.only.empty() && !Test(control, flags.jobs, table)) ++survived;
  }
  for (const Mutant& mutant : kMutants) {
    if (Wanted(mutant, flags.only) && !Test(mutant, flags.jobs, table)) ++survived;
  }
  if (!table.WriteTo(flags.report)) {
    fmt::print(stderr, "kdb-mutants: cannot write {}\n", flags.report);
    return 2;
  }
  return survived == 0 ? 0 : 1;
}

}  // namespace
}  // namespace kdb::sim

int main(int argc, char** argv) { return kdb::sim::Main(argc, argv); }
