#include "cmd/kdb-backup/follow_runtime.h"

#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include <chrono>
#include <csignal>
#include <cstdint>
#include <fstream>
#include <initializer_list>
#include <optional>
#include <string>
#include <thread>
#include <utility>

#include "absl/strings/ascii.h"
#include "cmd/kdb-backup/print.h"
#include "pkg/backup/restore/replay.h"
#include "pkg/base/mutex.h"
#include "pkg/base/random.h"
#include "pkg/base/status.h"

namespace kdb {
namespace {

using migrate::follow::kPhaseNames;
using migrate::follow::Millis;
using migrate::follow::Phase;
using migrate::follow::Runtime;
using migrate::follow::Worker;

constexpr size_t kMaxWordBytes = 256;

sigset_t SignalSetOf(std::initializer_list<int> numbers) {
  sigset_t set;
  sigemptyset(&set);
  for (const int number : numbers) sigaddset(&set, number);
  return set;
}

bool TakeSignal(int number) {
  const sigset_t set = SignalSetOf({number});
  const timespec no_wait{};
  return sigtimedwait(&set, nullptr, &no_wait) == number;
}

class ThreadWorker final : public Worker {
 public:
  ThreadWorker(Runtime& runtime, Runtime::Step step)
      : thread_([this, &runtime, step = std::move(step)] { Repeat(runtime, step); }) {}
  ~ThreadWorker() override {
    {
      MutexLock lock(mutex_);
      ends_ = true;
      ended_.NotifyAll();
    }
    thread_.join();
  }

 private:
  void Repeat(Runtime& runtime, const Runtime::Step& step) {
    while (true) {
      const absl::StatusOr<Millis> delay = step();
      if (!delay.ok()) return runtime.Stop(delay.status());
      MutexLock lock(mutex_);
      if (!ends_ && *delay > Millis(0)) ended_.WaitUntil(mutex_, runtime.clock().Now() + *delay);
      if (ends_) return;
    }
  }

  Mutex mutex_;
  CondVar ended_;
  bool ends_ ABSL_GUARDED_BY(mutex_) = false;
  std::thread thread_;
};

// The words that come by signals, standard input and the control file. Not thread-safe.
class WordInput {
 public:
  explicit WordInput(std::string control) : control_(std::move(control)) {
    // A Job's pod can get its step before it starts, so the first content counts too.
    if (absl::AsciiStrToLower(ReadControl()) != "switch") return;
    Print(stdout,
          "warning: the --control file already says switch; empty it, or the cutover begins when "
          "the target has caught up\n");
  }

  std::optional<std::string> Next() {
    std::optional<std::string> word = NextSent();
    const bool is_sent = word.has_value();
    if (!is_sent) word = NextTyped();
    if (word) was_typed_ = !is_sent && isatty(STDIN_FILENO) == 1;
    return word;
  }
  bool was_typed() const { return was_typed_; }

 private:
  std::optional<std::string> NextSent() {
    if (TakeSignal(SIGUSR1)) return "switch";
    if (TakeSignal(SIGUSR2)) return "done";
    return NextOfFile();
  }

  std::string ReadControl() const {
    if (control_.empty()) return "";
    std::string word(kMaxWordBytes, '\0');
    word.resize(std::ifstream(control_).read(word.data(), kMaxWordBytes).gcount());
    absl::StripAsciiWhitespace(&word);
    return word;
  }

  std::optional<std::string> NextOfFile() {
    std::string word = ReadControl();
    if (std::exchange(in_file_, word) == word || word.empty()) return std::nullopt;
    return word;
  }

  std::optional<std::string> NextTyped() {
    pollfd input{.fd = STDIN_FILENO, .events = POLLIN, .revents = 0};
    for (size_t i = 0; i < kMaxWordBytes && poll(&input, 1, 0) > 0; ++i) {
      char letter = 0;
      const bool is_end = read(STDIN_FILENO, &letter, 1) != 1;
      if (!is_end && letter != '\n') {
        if (typed_.size() < kMaxWordBytes) typed_ += letter;
        continue;
      }
      absl::StripAsciiWhitespace(&typed_);
      if (!typed_.empty()) return std::exchange(typed_, "");
      if (is_end) break;
    }
    return std::nullopt;
  }

  const std::string control_;
  std::string in_file_;
  std::string typed_;
  bool was_typed_ = false;
};

void ExportProgress(const migrate::follow::Progress& progress, obs::Registry& metrics) {
  for (size_t phase = 0; phase < kPhaseNames.size(); ++phase) {
    metrics
        .AddGauge("kdb_import_phase", "1 for the phase that a live import is in.",
                  {{"phase", std::string(kPhaseNames[phase])}})
        .Set(phase == static_cast<size_t>(progress.phase) ? 1 : 0);
  }
  metrics.AddGauge("kdb_import_lag_bytes", "Bytes of the source's writes that the target lacks.")
      .Set(static_cast<double>(progress.lag_bytes));
  metrics.AddGauge("kdb_import_lag_seconds", "Age of the oldest write that the target lacks.")
      .Set(progress.lag_seconds);
  metrics
      .AddGauge("kdb_import_progress_ratio",
                "Share of the import's phase that is done; 0 if unknown.")
      .Set(progress.total == 0
               ? 0
               : static_cast<double>(progress.done) / static_cast<double>(progress.total));
  metrics
      .AddGauge("kdb_import_remaining_seconds",
                "Estimated rest of the import's phase; -1 if unknown.")
      .Set(progress.seconds_left.value_or(-1));
}

class ProcessRuntime final : public Runtime {
 public:
  ProcessRuntime(const FollowFlags& flags, obs::Registry& metrics)
      : flags_(flags),
        metrics_(metrics),
        words_(flags.control),
        signals_(*this, [this] { return WatchSignals(); }) {
    ExportProgress({}, metrics_);
  }

  const Clock& clock() const override { return clock_; }
  Millis patience() const override { return std::chrono::seconds(flags_.patience_seconds); }
  std::unique_ptr<Worker> Start(Step step) override {
    return std::make_unique<ThreadWorker>(*this, std::move(step));
  }

  void Stop(const absl::Status& cause) override {
    MutexLock lock(mutex_);
    cause_.Update(cause);
    stopped_.NotifyAll();
  }

  absl::Status Sleep(Millis time) override {
    const SteadyTime end = clock_.Now() + time;
    MutexLock lock(mutex_);
    while (cause_.ok() && clock_.Now() < end) stopped_.WaitUntil(mutex_, end);
    return cause_;
  }

  absl::StatusOr<std::unique_ptr<File>> NewFile() override {
    const std::string path = fmt::format("{}/kdb-import-{:x}", flags_.scratch, SystemSeed());
    KDB_ASSIGN_OR_RETURN(std::unique_ptr<File> file,
                         file_system_->Open(path, OpenMode::kCreateNew));
    KDB_RETURN_IF_ERROR(file_system_->Remove(path));
    return file;
  }

  absl::Status CheckRoom(uint64_t bytes) override {
    if (flags_.keep_free == 0) return absl::OkStatus();
    return backup::CheckScratchRoom(bytes, *file_system_, flags_.scratch, flags_.keep_free);
  }

  void Say(const std::string& line) override { Print(stdout, "{}\n", line); }

  void Show(const migrate::follow::Progress& progress) override {
    ExportProgress(progress, metrics_);
    // Frequent lines would get in the way of the user's typing.
    const bool is_calm = progress.phase == Phase::kCaughtUp || progress.phase == Phase::kPrepared;
    if (progress.phase == Phase::kClientsMayMove ||
        clock_.Now() - shown_ < std::chrono::seconds(is_calm ? 30 : 2))
      return;
    shown_ = clock_.Now();
    // A server that hangs can delay the end until its timeout.
    const absl::Status cause = Sleep(Millis(0));
    Print(stderr, "{}\n",
          cause.ok() ? LineOf(progress) : "stopping: " + std::string(cause.message()));
  }

  std::optional<std::string> NextWord() override { return words_.Next(); }
  bool WasTyped() const override { return words_.was_typed(); }

 private:
  Millis WatchSignals() {
    if (TakeSignal(SIGINT) || TakeSignal(SIGTERM) || TakeSignal(SIGHUP)) {
      Stop(absl::CancelledError("stopped by a signal"));
      // A second signal ends the process, even if a server keeps it waiting.
      const sigset_t set = SignalSetOf({SIGINT, SIGTERM});
      pthread_sigmask(SIG_UNBLOCK, &set, nullptr);
    }
    return Millis(50);
  }

  const FollowFlags& flags_;
  obs::Registry& metrics_;
  const SystemClock clock_;
  const std::unique_ptr<FileSystem> file_system_ = NewPosixFileSystem();
  WordInput words_;
  SteadyTime shown_ = clock_.Now();
  Mutex mutex_;
  CondVar stopped_;
  absl::Status cause_ ABSL_GUARDED_BY(mutex_);
  ThreadWorker signals_;
};

}  // namespace

void BlockFollowSignals() {
  // With SIGTTIN blocked, a background job that reads the terminal gets an error, and is not
  // stopped.
  sigset_t set = SignalSetOf({SIGINT, SIGTERM, SIGUSR1, SIGUSR2, SIGTTIN});
  struct sigaction on_hangup {};
  sigaction(SIGHUP, nullptr, &on_hangup);
  if (on_hangup.sa_handler != SIG_IGN) sigaddset(&set, SIGHUP);  // nohup ignores it
  pthread_sigmask(SIG_BLOCK, &set, nullptr);
}

std::unique_ptr<Runtime> NewFollowRuntime(const FollowFlags& flags, obs::Registry& metrics) {
  return std::make_unique<ProcessRuntime>(flags, metrics);
}

}  // namespace kdb
