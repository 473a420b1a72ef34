// An engine that passes every call on to another: a base for those that do some of them
// differently.
#pragma once

#include <memory>
#include <string>

#include "pkg/storage/engine.h"

namespace kdb::storage {

class ForwardingEngine : public Engine {
 public:
  // `to` outlives all calls.
  explicit ForwardingEngine(Engine& to) : to_(to) {}

  absl::StatusOr<bool> Get(std::string_view key, std::string* value) const override {
    return to_.Get(key, value);
  }
  std::unique_ptr<Iterator> NewIterator(std::string_view lower,
                                        std::string_view upper) const override {
    return to_.NewIterator(lower, upper);
  }
  std::unique_ptr<Iterator> NewScan(std::string_view lower, std::string_view upper) const override {
    return to_.NewScan(lower, upper);
  }
  std::unique_ptr<WriteBatch> NewBatch() override { return to_.NewBatch(); }
  absl::Status Write(WriteBatch& batch) override { return to_.Write(batch); }
  std::unique_ptr<Snapshot> NewSnapshot() const override { return to_.NewSnapshot(); }
  std::unique_ptr<Snapshot> NewMemorySnapshot() const override { return to_.NewMemorySnapshot(); }
  absl::StatusOr<bool> GetPersisted(std::string_view key, std::string* value) const override {
    return to_.GetPersisted(key, value);
  }
  absl::Status Flush() override { return to_.Flush(); }
  absl::Status Checkpoint(const std::string& dir) override { return to_.Checkpoint(dir); }
  absl::StatusOr<std::unique_ptr<Copy>> OpenCopy(const std::string& dir) const override {
    return to_.OpenCopy(dir);
  }
  uint64_t ApproximateBytes() const override { return to_.ApproximateBytes(); }
  uint64_t UnflushedRangeDeletes() const override { return to_.UnflushedRangeDeletes(); }
  void StartCompaction() override { to_.StartCompaction(); }
  void StopWaiting() override { to_.StopWaiting(); }

 private:
  Engine& to_;
};

}  // namespace kdb::storage
