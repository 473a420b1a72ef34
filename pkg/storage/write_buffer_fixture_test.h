// A write buffer over an engine in memory, whose background tasks run when the test says so.
#pragma once

#include <gtest/gtest.h>

#include <chrono>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "pkg/storage/write_buffer.h"
#include "pkg/testing/engine/forwarding_engine.h"
#include "pkg/testing/engine/memory_engine.h"

namespace kdb::storage {

// Runs tasks when told to.
class HeldExecutor final : public Executor {
 public:
  void Post(Task task) override { tasks_.push_back(std::move(task)); }
  void PostAfter(std::chrono::nanoseconds delay, Task task) override {
    waited += delay;
    Post(std::move(task));
  }
  size_t Backlog() const override { return tasks_.size(); }
  void Run() {
    while (!tasks_.empty()) {
      Task task = std::move(tasks_.front());
      tasks_.pop_front();
      task();
    }
  }
  void RunOne() {
    Task task = std::move(tasks_.front());
    tasks_.pop_front();
    task();
  }

  std::chrono::nanoseconds waited{0};  // all delays together

 private:
  std::deque<Task> tasks_;
};

inline BufferOptions WithCaches(size_t bytes) {
  return {
      .bytes = bytes, .key_bytes = 1 << 20, .value_bytes = 1 << 20, .key_ranges = {{"", "\xff"}}};
}

// What reaches the engine below, which may refuse it.
class CountingEngine final : public ForwardingEngine {
 public:
  using ForwardingEngine::ForwardingEngine;
  absl::Status Write(WriteBatch& batch) override {
    if (!status.ok()) return status;
    ++writes;
    changes += batch.count();
    return ForwardingEngine::Write(batch);
  }

  absl::Status status;
  size_t writes = 0;
  size_t changes = 0;
};

class WriteBufferTest : public ::testing::Test {
 protected:
  void Open(size_t bytes) {
    auto below = std::make_unique<CountingEngine>(*memory_);
    below_ = below.get();
    engine_ = NewBufferedEngine(std::move(below), WithCaches(bytes), executor_);
  }
  absl::Status Put(std::string_view key, std::string_view value) {
    auto batch = engine_->NewBatch();
    batch->Put(key, value);
    return engine_->Write(*batch);
  }
  static std::string Read(const Reader& reader, std::string_view key) {
    std::string value;
    return reader.Get(key, &value).value() ? value : "(none)";
  }

  HeldExecutor executor_;
  const std::unique_ptr<MemoryEngine> memory_ = NewMemoryEngine();
  CountingEngine* below_ = nullptr;
  std::unique_ptr<Engine> engine_;
};

}  // namespace kdb::storage
