#include "pkg/testing/sim/runner/suite.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstdio>
#include <fstream>
#include <map>
#include <nlohmann/json.hpp>
#include <set>
#include <utility>

#include "absl/strings/str_replace.h"
#include "pkg/base/damage.h"
#include "pkg/testing/commands/command_drawer.h"
#include "pkg/testing/sim/runner/minimize.h"

namespace kdb::sim {
namespace {

using SteadyClock = std::chrono::steady_clock;

constexpr std::chrono::seconds kProgressEvery{10};
// A cluster that refuses most commands, or does nothing until all is healed, would pass every other
// check. It is about 90. Of many runs: one alone may have met the worst.
constexpr uint64_t kLeastPercentAnswered = 60;
constexpr uint64_t kManyRuns = 30;
// Only a quarter of all runs moves slots, and not all of these cancel a move or retire a group.
constexpr uint64_t kRunsWithMoves = 200;
constexpr uint64_t kRunsWithLeases = 10;
// SWAPDB is the rarest command that succeeds, in about one run of 25.
constexpr uint64_t kRunsWithAllRows = 300;
constexpr uint64_t kRunsWithNewerRows = 15;  // counts those with Scenario::newer
// More are rarely more bugs.
constexpr size_t kMaxMinimized = 3;

bool AppendToFile(const std::string& path, const std::string& text) {
  return (std::ofstream(path, std::ios::app) << text).flush().good();
}

class Suite {
 public:
  Suite(const ProcessRunner& runner, const SuiteOptions& options)
      : runner_(runner), options_(options) {}

  bool Run();

 private:
  uint64_t size() const { return options_.known.size() + options_.seeds; }
  // Why the runs prove little although none failed; empty: they do not.
  std::string Weakness() const;
  std::string CarriedOut() const;
  std::string Tries() const;
  // The commands that should have succeeded in some run, and have not.
  std::vector<std::string_view> MissingRows() const;
  std::optional<Scenario> Next();
  void Count(uint64_t number, Result result);
  void Record(const Result& failed) const;
  void PrintProgress();
  void PrintSummary() const;
  Result PrintFailure(const Result& failed) const;
  void Keep(const Result& failed) const;
  void PrintResult() const;

  const ProcessRunner& runner_;
  const SuiteOptions& options_;
  const SteadyClock::time_point start_ = SteadyClock::now();
  SteadyClock::time_point last_progress_ = start_;
  uint64_t started_ = 0;
  uint64_t ended_ = 0;
  uint64_t operations_ = 0;  // answered
  uint64_t in_faults_ = 0;   // of these
  uint64_t unknown_ = 0;
  uint64_t timeouts_ = 0;
  uint64_t changes_ = 0;  // from here on as in Report
  uint64_t transfers_ = 0;
  uint64_t snapshots_ = 0;
  uint64_t lease_runs_ = 0;
  uint64_t lease_reads_ = 0;
  uint64_t moved_slots_ = 0;
  uint64_t cancels_ = 0;
  uint64_t retired_ = 0;
  uint64_t steps_ = 0;
  uint64_t held_ = 0;
  uint64_t whole_sets_ = 0;
  uint64_t elements_ = 0;
  uint64_t put_backs_ = 0;
  uint64_t restored_backups_ = 0;
  uint64_t restored_times_ = 0;
  uint64_t restored_copies_ = 0;
  uint64_t bank_transfers_ = 0;
  uint64_t decisions_ = 0;
  uint64_t holds_ = 0;
  uint64_t key_loans_ = 0;
  uint64_t slot_loans_ = 0;
  uint64_t tries_answered_ = 0;
  uint64_t tries_logged_ = 0;
  double simulated_seconds_ = 0;
  std::set<std::string> rows_;
  uint64_t newer_runs_ = 0;
  std::map<std::string, uint64_t> rescues_;
  std::map<std::string, uint64_t> upgrades_;
  std::map<std::string, uint64_t> standbys_;
  std::map<Fault, uint64_t> faults_;
  std::map<uint64_t, Result> failed_;  // by number
};

bool Suite::Run() {
  fmt::print("{} known scenarios, and seeds {} to {}; {} at a time\n", options_.known.size(),
             options_.first, options_.first + options_.seeds - 1, runner_.jobs());
  runner_.Run([this] { return Next(); },
              [this](uint64_t number, Result result) { Count(number, std::move(result)); });
  PrintSummary();
  size_t shown = 0;
  for (const auto& [number, result] : failed_) {
    const Result small = shown++ < kMaxMinimized ? PrintFailure(result) : result;
    if (number >= options_.known.size()) Keep(small);
  }
  if (!failed_.empty() && !options_.failures.empty()) {
    fmt::print("all failures are in {}\n", options_.failures);
  }
  PrintResult();
  return failed_.empty() && Weakness().empty();
}

// Hardly any command fails once all is healed.
std::string Suite::Weakness() const {
  if (ended_ < kManyRuns) return "";
  const uint64_t commands = in_faults_ + timeouts_ + unknown_;
  if (100 * in_faults_ < kLeastPercentAnswered * commands) {
    return fmt::format("{} of {} commands were answered while faults went on, not {} %", in_faults_,
                       commands, kLeastPercentAnswered);
  }
  if (options_.all_kinds && (changes_ == 0 || transfers_ == 0 || snapshots_ == 0 ||
                             (ended_ >= kRunsWithMoves &&
                              std::min({moved_slots_, cancels_, retired_, steps_, held_, decisions_,
                                        holds_, key_loans_, slot_loans_}) == 0))) {
    return fmt::format("nothing of some kind was carried out: {}", CarriedOut());
  }
  if (options_.all_kinds && ended_ >= kRunsWithMoves &&
      std::min(tries_answered_, tries_logged_) == 0) {
    return fmt::format("scripts did not take every way: {}", Tries());
  }
  if (lease_runs_ >= kRunsWithLeases && lease_reads_ == 0) return "no read used a lease";
  std::vector<std::string_view> missing = MissingRows();
  std::erase_if(missing, [this](std::string_view name) {
    const bool newer = redis::FindByFullName(name)->level >= kHoldLevel;
    return newer ? newer_runs_ < kRunsWithNewerRows : ended_ < kRunsWithAllRows;
  });
  if (options_.all_kinds && !missing.empty()) {
    return fmt::format("these commands never succeeded: {}", fmt::join(missing, " "));
  }
  return "";
}

std::vector<std::string_view> Suite::MissingRows() const {
  std::vector<std::string_view> missing;
  for (const redis::Command* row : testing::ShardRows()) {
    if (testing::AlwaysFails(*row) || rows_.contains(std::string(row->name))) continue;
    missing.push_back(row->name);
  }
  return missing;
}

std::string Suite::Tries() const {
  return fmt::format("{} needed no log, {} went through it after a try", tries_answered_,
                     tries_logged_);
}

std::string Suite::CarriedOut() const {
  return fmt::format(
      "{} changes of members, {} transfers of leadership, {} snapshots, {} slots moved under "
      "faults, {} moves cancelled, {} groups retired, {} steps of large keys, {} writes held, "
      "{} rounds committed, {} that lacked records, {} loans of keys, {} of slots",
      changes_, transfers_, snapshots_, moved_slots_, cancels_, retired_, steps_, held_, decisions_,
      holds_, key_loans_, slot_loans_);
}

std::optional<Scenario> Suite::Next() {
  if (started_ == size() || (options_.until_failure && !failed_.empty())) return std::nullopt;
  const uint64_t number = started_++;
  if (number < options_.known.size()) return options_.known[number];
  return options_.draw(options_.first + number - options_.known.size());
}

void Suite::Count(uint64_t number, Result result) {
  ++ended_;
  const Report& report = result.report;
  operations_ += report.done;
  in_faults_ += report.done_in_faults;
  unknown_ += report.unknown;
  timeouts_ += report.timeouts;
  changes_ += report.changes;
  transfers_ += report.transfers;
  snapshots_ += report.snapshots;
  lease_runs_ += result.scenario.leases ? 1 : 0;
  lease_reads_ += report.lease_reads;
  moved_slots_ += report.moved_slots;
  cancels_ += report.cancels;
  retired_ += report.retired;
  steps_ += report.steps;
  held_ += report.held;
  whole_sets_ += report.whole_sets;
  elements_ += report.elements;
  put_backs_ += report.put_backs;
  restored_backups_ += report.restored_backups;
  restored_times_ += report.restored_times;
  restored_copies_ += report.restored_copies;
  bank_transfers_ += report.bank_transfers;
  decisions_ += report.decisions;
  holds_ += report.holds;
  key_loans_ += report.key_loans;
  slot_loans_ += report.slot_loans;
  tries_answered_ += report.tries_answered;
  tries_logged_ += report.tries_logged;
  simulated_seconds_ += report.simulated_seconds;
  newer_runs_ += result.scenario.newer ? 1 : 0;
  rows_.insert(report.rows.begin(), report.rows.end());
  for (const auto& [what, count] : report.rescues) rescues_[what] += count;
  for (const auto& [what, count] : report.upgrades) upgrades_[what] += count;
  for (const auto& [what, count] : report.standbys) standbys_[what] += count;
  for (size_t i = 0; i < report.faults.size(); ++i) {
    faults_[static_cast<Fault>(i)] += report.faults[i];
  }
  if (result.failed()) {
    Record(result);
    fmt::print("FAILED: {}\n{}\n", result.scenario.ToText(), result.Explain());
    failed_.emplace(number, std::move(result));
  }
  if (SteadyClock::now() - last_progress_ >= kProgressEvery) PrintProgress();
  std::fflush(stdout);
}

void Suite::Record(const Result& failed) const {
  if (options_.failures.empty()) return;
  const std::string lines =
      fmt::format("\n# {}\n{}\n", absl::StrReplaceAll(failed.Explain(), {{"\n", "\n# "}}),
                  failed.scenario.ToText());
  if (!AppendToFile(options_.failures, lines)) fmt::print("cannot write {}\n", options_.failures);
}

void Suite::PrintProgress() {
  last_progress_ = SteadyClock::now();
  fmt::print("{} of {}, {} failed\n", ended_, size(), failed_.size());
}

void Suite::PrintSummary() const {
  double seconds = std::chrono::duration<double>(SteadyClock::now() - start_).count();
  fmt::print("{} runs in {:.0f} s ({:.1f} a second), {:.0f} s simulated; {} failed\n", ended_,
             seconds, static_cast<double>(ended_) / seconds, simulated_seconds_, failed_.size());
  fmt::print("operations: {} answered, {} of them under faults; {} timed out, {} unknown\n",
             operations_, in_faults_, timeouts_, unknown_);
  fmt::print("commands: {} kinds succeeded, {} never did\n", rows_.size(), MissingRows().size());
  fmt::print("queues: {} elements popped, {} put back\n", elements_, put_backs_);
  fmt::print("copies: {} reads found the whole set\n", whole_sets_);
  fmt::print("scripts: {}\n", Tries());
  fmt::print("leases: {} batches of reads\n", lease_reads_);
  fmt::print("bank: {} transfers\n", bank_transfers_);
  fmt::print("restored: {} backups, {} times from the archive; {} with an open copy\n",
             restored_backups_, restored_times_, restored_copies_);
  for (const auto& [what, count] : rescues_) fmt::print("rescues: {} {}\n", count, what);
  for (const auto& [what, count] : upgrades_) fmt::print("upgrades: {} {}\n", count, what);
  for (const auto& [what, count] : standbys_) fmt::print("standbys: {} {}\n", count, what);
  fmt::print("carried out: {}\nfaults tried:", CarriedOut());
  for (const auto& [fault, count] : faults_) fmt::print(" {} {}", NameOf(fault), count);
  fmt::print("\n");
}

// Returns the smallest that is known to fail.
Result Suite::PrintFailure(const Result& failed) const {
  fmt::print("\n{}\n", failed.scenario.ToText());
  std::fflush(stdout);
  if (options_.minimize.count() == 0) {
    fmt::print("to see it:\n  {} {}\n", options_.replay, failed.scenario.ToText());
    return failed;
  }
  Result small = Minimize(runner_, failed, options_.minimize);
  fmt::print("minimised:\n{}\n", small.Explain());
  std::fflush(stdout);
  if (options_.trace) options_.trace(small.scenario);
  fmt::print("to see all of it:\n  {} {}\n", options_.replay, small.scenario.ToText());
  return small;
}

void Suite::Keep(const Result& failed) const {
  const std::string text = failed.scenario.ToText();
  const std::string lines = fmt::format("\n# {}\n{}\n", failed.Summary(), text);
  const auto& known = options_.known;
  if (std::any_of(known.begin(), known.end(), [&](const auto& s) { return s.ToText() == text; })) {
    fmt::print("it is among the known ones\n");
  } else if (!options_.keep) {
    fmt::print("for the file of known scenarios (--keep adds it):\n{}", lines);
  } else if (AppendToFile(options_.list, lines)) {
    fmt::print("added to {}\n", options_.list);
  } else {
    fmt::print("cannot write {}: add to it\n{}", options_.list, lines);
  }
}

void Suite::PrintResult() const {
  nlohmann::json json{{"runs", ended_}, {"operations", operations_}, {"failed", failed_.size()}};
  if (!failed_.empty()) {
    const auto& [number, result] = *failed_.begin();
    if (options_.until_failure) json["runs"] = number + 1;
    json["scenario"] = result.scenario.ToText();
    json["what"] = result.Explain();
  } else if (const std::string weakness = Weakness(); !weakness.empty()) {
    json["what"] = weakness;
  }
  fmt::print("{}\n", json.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace));
}

}  // namespace

absl::StatusOr<std::vector<Scenario>> ReadScenarios(const std::string& path) {
  std::ifstream file(path);
  if (!file) return absl::NotFoundError(fmt::format("cannot read {}", path));
  std::vector<Scenario> scenarios;
  int number = 0;
  for (std::string line; std::getline(file, line);) {
    ++number;
    line.resize(std::min(line.find('#'), line.size()));
    if (line.find_first_not_of(' ') == line.npos) continue;
    absl::StatusOr<Scenario> scenario = Scenario::Parse(line);
    if (!scenario.ok()) return WithContext(fmt::format("{}:{}", path, number), scenario.status());
    scenarios.push_back(*std::move(scenario));
  }
  return scenarios;
}

bool RunSuite(const ProcessRunner& runner, const SuiteOptions& options) {
  return Suite(runner, options).Run();
}

}  // namespace kdb::sim
