// For tests: a runtime on one thread. A sleep takes no real time, and runs the workers that are
// due.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "pkg/migrate/follow/runtime.h"
#include "pkg/testing/manual.h"
#include "pkg/testing/temporary_directory.h"

namespace kdb::migrate::follow {

class FakeRuntime final : public Runtime {
 public:
  const Clock& clock() const override { return clock_; }
  Millis patience() const override { return Millis(5000); }
  std::unique_ptr<Worker> Start(Step step) override {
    return std::make_unique<Handle>(jobs_.emplace_back(Job{std::move(step)}));
  }
  void Stop(const absl::Status& cause) override { cause_.Update(cause); }

  absl::Status Sleep(Millis time) override {
    if (time == Millis(0) || !cause_.ok()) return cause_;
    clock_.now += time;
    if (clock_.now > std::chrono::minutes(2)) Stop(absl::InternalError("the test is stuck"));
    while (!events_.empty() && events_.begin()->first <= clock_.now)
      events_.extract(events_.begin()).mapped()();
    for (Job& job : jobs_) {
      if (job.due > clock_.now) continue;
      job.due = Clock::Duration::max();
      const absl::StatusOr<Millis> delay = job.step();
      if (delay.ok()) job.due = clock_.now + *delay;
      cause_.Update(delay.status());
    }
    return cause_;
  }

  absl::StatusOr<std::unique_ptr<File>> NewFile() override {
    if (is_disk_full) return absl::ResourceExhaustedError("no space left");
    return file_system_->Open(directory_ / std::to_string(++files_), OpenMode::kCreateNew);
  }

  absl::Status CheckRoom(uint64_t /*bytes*/) override {
    return has_room ? absl::OkStatus() : absl::ResourceExhaustedError("the rest must stay free");
  }

  void Say(const std::string& line) override {
    said += line + "\n";
    const auto hook =
        std::ranges::find_if(once, [&](const auto& each) { return line.starts_with(each.first); });
    if (hook != once.end()) once.extract(hook).mapped()();
  }
  void Show(const Progress& progress) override { shown = progress; }
  std::optional<std::string> NextWord() override { return std::exchange(word, std::nullopt); }

  bool WasTyped() const override { return at_terminal; }

  void After(int ms, std::function<void()> event) {
    events_.emplace(clock_.now + Millis(ms), std::move(event));
  }

  // Each runs at the first line that starts so.
  std::map<std::string, std::function<void()>> once;
  std::optional<std::string> word;
  bool at_terminal = false;
  bool is_disk_full = false;
  bool has_room = true;
  std::string said;
  Progress shown;

 private:
  struct Job {
    Step step;
    Clock::Duration due{};
  };

  class Handle final : public Worker {
   public:
    explicit Handle(Job& job) : job_(job) {}
    ~Handle() override { job_.due = Clock::Duration::max(); }

   private:
    Job& job_;
  };

  testing::ManualClock clock_;
  const testing::TemporaryDirectory directory_;
  const std::unique_ptr<FileSystem> file_system_ = NewPosixFileSystem();
  int files_ = 0;
  std::list<Job> jobs_;
  std::multimap<Clock::Duration, std::function<void()>> events_;
  absl::Status cause_;
};

}  // namespace kdb::migrate::follow
