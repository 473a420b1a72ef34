#include "pkg/testing/sim/runner/process.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <map>
#include <nlohmann/json.hpp>
#include <regex>
#include <utility>

#include "pkg/base/check.h"

namespace kdb::sim {
namespace {

constexpr size_t kOutputPerEnd = 8 << 10;
constexpr size_t kShownProblems = 3;

std::string ToJson(const Report& report) {
  nlohmann::json json{{"problems", report.problems},
                      {"trace_hash", report.trace_hash},
                      {"calls", report.calls},
                      {"done", report.done},
                      {"done_in_faults", report.done_in_faults},
                      {"faults", report.faults},
                      {"unknown", report.unknown},
                      {"timeouts", report.timeouts},
                      {"changes", report.changes},
                      {"transfers", report.transfers},
                      {"snapshots", report.snapshots},
                      {"lease_reads", report.lease_reads},
                      {"moved_slots", report.moved_slots},
                      {"cancels", report.cancels},
                      {"retired", report.retired},
                      {"steps", report.steps},
                      {"held", report.held},
                      {"whole_sets", report.whole_sets},
                      {"elements", report.elements},
                      {"put_backs", report.put_backs},
                      {"restored_backups", report.restored_backups},
                      {"restored_times", report.restored_times},
                      {"restored_copies", report.restored_copies},
                      {"bank_transfers", report.bank_transfers},
                      {"decisions", report.decisions},
                      {"holds", report.holds},
                      {"key_loans", report.key_loans},
                      {"slot_loans", report.slot_loans},
                      {"tries_answered", report.tries_answered},
                      {"tries_logged", report.tries_logged},
                      {"rescues", report.rescues},
                      {"upgrades", report.upgrades},
                      {"standbys", report.standbys},
                      {"simulated_seconds", report.simulated_seconds},
                      {"rows", report.rows}};
  // Values in problems may be any bytes.
  return json.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

Report FromJson(const std::string& text) {
  nlohmann::json json = nlohmann::json::parse(text);
  return {.problems = json["problems"],
          .trace_hash = json["trace_hash"],
          .calls = json["calls"],
          .done = json["done"],
          .done_in_faults = json["done_in_faults"],
          .faults = json["faults"],
          .unknown = json["unknown"],
          .timeouts = json["timeouts"],
          .changes = json["changes"],
          .transfers = json["transfers"],
          .snapshots = json["snapshots"],
          .lease_reads = json["lease_reads"],
          .moved_slots = json["moved_slots"],
          .cancels = json["cancels"],
          .retired = json["retired"],
          .steps = json["steps"],
          .held = json["held"],
          .whole_sets = json["whole_sets"],
          .elements = json["elements"],
          .put_backs = json["put_backs"],
          .restored_backups = json["restored_backups"],
          .restored_times = json["restored_times"],
          .restored_copies = json["restored_copies"],
          .bank_transfers = json["bank_transfers"],
          .decisions = json["decisions"],
          .holds = json["holds"],
          .key_loans = json["key_loans"],
          .slot_loans = json["slot_loans"],
          .tries_answered = json["tries_answered"],
          .tries_logged = json["tries_logged"],
          .rescues = json["rescues"].get<std::map<std::string, uint64_t>>(),
          .upgrades = json["upgrades"].get<std::map<std::string, uint64_t>>(),
          .standbys = json["standbys"].get<std::map<std::string, uint64_t>>(),
          .simulated_seconds = json["simulated_seconds"],
          .rows = json["rows"].get<std::set<std::string>>()};
}

// That says something: sanitizers begin with a line of '='.
std::string FirstLine(const std::string& text) {
  const size_t from = std::min(text.find_first_not_of("=\n"), text.size());
  return text.substr(from, text.find('\n', from) - from);
}

// A file in memory, written by the child and read when it has ended.
class SharedFile {
 public:
  explicit SharedFile(const char* name) : fd_(memfd_create(name, MFD_CLOEXEC)) {
    // NOLINTNEXTLINE(concurrency-mt-unsafe): no other thread runs
    KDB_CHECK(fd_ >= 0, "memfd_create: {}", std::strerror(errno));
  }
  SharedFile(SharedFile&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  ~SharedFile() {
    if (fd_ >= 0) close(fd_);
  }

  int fd() const { return fd_; }
  void Write(std::string_view text) const {
    KDB_CHECK(write(fd_, text.data(), text.size()) == static_cast<ssize_t>(text.size()));
  }
  std::string ReadAll() const { return Read(0, Size()); }
  // A sanitizer names the cause first, and a broken invariant last.
  std::string ReadEnds(size_t bytes) const {
    if (Size() <= 2 * bytes) return ReadAll();
    return Read(0, bytes) + "\n[...]\n" + Read(Size() - bytes, bytes);
  }

 private:
  size_t Size() const { return static_cast<size_t>(lseek(fd_, 0, SEEK_END)); }
  std::string Read(size_t from, size_t bytes) const {
    std::string text(bytes, '\0');
    KDB_CHECK(pread(fd_, text.data(), bytes, static_cast<off_t>(from)) ==
              static_cast<ssize_t>(bytes));
    return text;
  }

  int fd_;
};

}  // namespace

std::string Result::Explain() const {
  std::vector<std::string> lines = report.problems;
  if (lines.size() > kShownProblems) {
    lines.resize(kShownProblems);
    lines.push_back(fmt::format("and {} more", report.problems.size() - kShownProblems));
  }
  if (!end.empty()) lines.insert(lines.end(), {end, output});
  return fmt::format("{}", fmt::join(lines, "\n"));
}

std::string Result::Summary() const {
  if (!report.problems.empty()) return FirstLine(report.problems.front());
  const std::string said = FirstLine(output);
  return said.empty() ? end : fmt::format("{}: {}", end, said);
}

std::string Result::Kind() const {
  static const std::regex kWordWithDigit(R"(\S*\d\S*)");
  return std::regex_replace(Summary(), kWordWithDigit, "");
}

std::string Result::LastLines(size_t count) const {
  std::string_view rest = output;
  for (; count > 0 && !rest.empty(); --count) {
    rest.remove_suffix(1);
    rest = rest.substr(0, rest.rfind('\n') + 1);
  }
  return output.substr(rest.size());
}

struct ProcessRunner::Child {
  uint64_t number = 0;
  Scenario scenario;
  SharedFile report{"report"};
  SharedFile output{"output"};
};

void ProcessRunner::RunChild(const Child& child) const {
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  dup2(child.output.fd(), STDOUT_FILENO);
  dup2(child.output.fd(), STDERR_FILENO);
  rlimit no_core{0, 0};
  // The hard limit's signal cannot be told from others.
  rlimit cpu{limits_.cpu_seconds, limits_.cpu_seconds + 1};
  setrlimit(RLIMIT_CORE, &no_core);
  setrlimit(RLIMIT_CPU, &cpu);
  alarm(limits_.seconds);
  child.report.Write(ToJson(simulate_(child.scenario)));
  // NOLINTNEXTLINE(concurrency-mt-unsafe): no other thread runs
  std::exit(0);  // not _exit: the leak checker looks then
}

std::string ProcessRunner::DescribeEnd(int status) const {
  if (WIFEXITED(status)) {
    return WEXITSTATUS(status) == 0 ? "" : fmt::format("exit status {}", WEXITSTATUS(status));
  }
  switch (int signal = WTERMSIG(status)) {
    case SIGXCPU:
      return fmt::format("hangs: no end after {} s of CPU", limits_.cpu_seconds);
    case SIGALRM:
      return fmt::format("hangs: no end after {} s", limits_.seconds);
    default:
      // NOLINTNEXTLINE(concurrency-mt-unsafe): no other thread runs
      return fmt::format("signal {} ({})", signal, strsignal(signal));
  }
}

Result ProcessRunner::Collect(const Child& child, int status) const {
  Result result{.scenario = child.scenario,
                .report = {},
                .end = DescribeEnd(status),
                .output = child.output.ReadEnds(kOutputPerEnd)};
  const std::string report = child.report.ReadAll();
  if (nlohmann::json::accept(report)) {  // a signal may have cut it short
    result.report = FromJson(report);
  } else if (result.end.empty()) {
    result.end = "no report";
  }
  return result;
}

Result ProcessRunner::RunOne(const Scenario& scenario) const {
  std::optional<Scenario> next = scenario;
  Result only;
  Run([&next] { return std::exchange(next, std::nullopt); },
      [&only](uint64_t, Result result) { only = std::move(result); });
  return only;
}

void ProcessRunner::Run(const Next& next, const Done& done) const {
  std::map<pid_t, Child> running;
  uint64_t started = 0;
  while (true) {
    while (running.size() < static_cast<size_t>(jobs_)) {
      std::optional<Scenario> scenario = next();
      if (!scenario.has_value()) break;
      Child child{.number = started++, .scenario = *std::move(scenario)};
      std::fflush(nullptr);  // else the child prints it again
      pid_t pid = fork();
      // NOLINTNEXTLINE(concurrency-mt-unsafe): no other thread runs
      KDB_CHECK(pid >= 0, "fork: {}", std::strerror(errno));
      if (pid == 0) RunChild(child);
      running.emplace(pid, std::move(child));
    }
    if (running.empty()) return;
    int status = 0;
    pid_t pid = wait(&status);
    // NOLINTNEXTLINE(concurrency-mt-unsafe): no other thread runs
    KDB_CHECK(pid >= 0, "wait: {}", std::strerror(errno));
    auto node = running.extract(pid);
    done(node.mapped().number, Collect(node.mapped(), status));
  }
}

}  // namespace kdb::sim
