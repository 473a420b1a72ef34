// Runs scenarios, each in a process of its own: a broken invariant, a sanitizer's report or a hang
// ends that one alone, and what it printed is kept.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "pkg/testing/sim/simulation.h"

namespace kdb::sim {

struct Result {
  Scenario scenario;
  Report report;       // empty when the process ended before it had one
  std::string end;     // how the process ended, when not as it should
  std::string output;  // what it printed; a long text lacks its middle

  bool failed() const { return !end.empty() || !report.problems.empty(); }
  // For people: the first problems, how the process ended and what it printed.
  std::string Explain() const;
  // The same on one line: the first problem, or how the process ended and what it said first.
  std::string Summary() const;
  // The summary without the words that have digits (keys, servers, times): equal for what is
  // probably one bug.
  std::string Kind() const;
  // The last `count` lines of `output`.
  std::string LastLines(size_t count) const;
};

// The process that calls Run has one thread and no other children.
class ProcessRunner {
 public:
  using Simulate = std::function<Report(const Scenario&)>;
  using Next = std::function<std::optional<Scenario>()>;
  using Done = std::function<void(uint64_t number, Result result)>;

  // A run that loops or sleeps for longer counts as a hang. Most runs take about a second, but some
  // with a rescue take 20 s.
  struct Limits {
    unsigned cpu_seconds = 60 * KDB_SLOWDOWN;
    unsigned seconds = 600 * KDB_SLOWDOWN;
  };

  // `jobs`: how many at a time.
  ProcessRunner(int jobs, Simulate simulate) : ProcessRunner(jobs, std::move(simulate), Limits()) {}
  ProcessRunner(int jobs, Simulate simulate, Limits limits)
      : jobs_(jobs), limits_(limits), simulate_(std::move(simulate)) {}

  // Runs what `next` gives, until it gives nothing. `done` hears of each as it ends, with its
  // number in the order of `next`.
  void Run(const Next& next, const Done& done) const;
  Result RunOne(const Scenario& scenario) const;

  int jobs() const { return jobs_; }

 private:
  struct Child;

  [[noreturn]] void RunChild(const Child& child) const;
  std::string DescribeEnd(int status) const;
  Result Collect(const Child& child, int status) const;

  const int jobs_;
  const Limits limits_;
  const Simulate simulate_;
};

}  // namespace kdb::sim
