// An engine whose records are on a disk until they are read. Memory snapshots miss all others.
#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "pkg/base/status.h"
#include "pkg/storage/failed_iterator.h"
#include "pkg/storage/without_waiting.h"
#include "pkg/testing/engine/forwarding_engine.h"

namespace kdb::storage {

// Not thread-safe.
class ColdEngine final : public ForwardingEngine {
 public:
  explicit ColdEngine(std::unique_ptr<Engine> engine)
      : ForwardingEngine(*engine), engine_(std::move(engine)) {}

  void DropCache() { cached_.clear(); }

  absl::StatusOr<bool> Get(std::string_view key, std::string* value) const override {
    KDB_RETURN_IF_ERROR(Load(key));
    return engine_->Get(key, value);
  }
  std::unique_ptr<Snapshot> NewSnapshot() const override {
    return std::make_unique<ColdSnapshot>(*this, /*memory_only=*/false);
  }
  std::unique_ptr<Snapshot> NewMemorySnapshot() const override {
    return std::make_unique<ColdSnapshot>(*this, /*memory_only=*/true);
  }

  // Runs for each look-up that needs the disk. Its error fails the look-up.
  std::function<absl::Status()> read_disk = absl::OkStatus;
  // Whether a look-up can start its read without waiting. Those reads end with the next read_disk.
  bool starts_reads = false;
  size_t started_reads() const { return started_.size(); }
  // Runs for each look-up that would not wait, even if its record is cached.
  std::function<void()> on_attempt = [] {};

 private:
  using Keys = std::set<std::string, std::less<>>;

  class ColdSnapshot final : public Snapshot {
   public:
    ColdSnapshot(const ColdEngine& engine, bool memory_only)
        : engine_(engine), snapshot_(engine.engine_->NewSnapshot()), memory_only_(memory_only) {}

    absl::StatusOr<bool> Get(std::string_view key, std::string* value) const override {
      if (memory_only_ && !engine_.cached_.contains(key)) return NotInMemory();
      KDB_RETURN_IF_ERROR(engine_.Load(key));
      return snapshot_->Get(key, value);
    }
    std::unique_ptr<Iterator> NewIterator(std::string_view lower,
                                          std::string_view upper) const override {
      if (memory_only_) return std::make_unique<FailedIterator>(NotInMemory());
      return snapshot_->NewIterator(lower, upper);
    }

   private:
    const ColdEngine& engine_;
    const std::unique_ptr<Snapshot> snapshot_;
    const bool memory_only_;
  };

  static absl::Status NotInMemory() { return absl::OutOfRangeError("not in memory"); }
  absl::Status Load(std::string_view key) const {
    WithoutWaiting* attempt = WithoutWaiting::current();
    if (attempt != nullptr) on_attempt();
    if (cached_.contains(key)) return absl::OkStatus();
    if (attempt != nullptr) {
      attempt->Note(starts_reads ? WithoutWaiting::Miss::kStarted : WithoutWaiting::Miss::kRefused);
      if (starts_reads) started_.emplace(key);
      return NotInMemory();
    }
    const absl::Status read = read_disk();
    Keys ended = std::exchange(started_, {});
    KDB_RETURN_IF_ERROR(read);
    cached_.merge(ended);
    cached_.emplace(key);
    return absl::OkStatus();
  }

  const std::unique_ptr<Engine> engine_;
  mutable Keys cached_;
  mutable Keys started_;
};

}  // namespace kdb::storage
