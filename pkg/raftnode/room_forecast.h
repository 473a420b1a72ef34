// Predicts the free space of a member's disk once all of its log has been flushed.
#pragma once

#include <cstdint>
#include <optional>

#include "pkg/env/file_system.h"

namespace kdb::raftnode {

// An entry takes its bytes twice: in the log at once, and in the state at the next flush. A fast
// client fills a small disk between two measurements. Not thread-safe.
class RoomForecast {
 public:
  void Measured(const FileSystem::Space& space) {
    measured_ = space;
    logged_bytes_ = 0;
  }
  void Forget() { measured_.reset(); }
  void Logged(uint64_t bytes) { logged_bytes_ += bytes; }
  void SetUnflushed(uint64_t bytes) { unflushed_bytes_ = bytes; }

  // Returns nothing without a measurement.
  std::optional<FileSystem::Space> Space() const {
    if (!measured_) return std::nullopt;
    const uint64_t expected = (logged_bytes_ + unflushed_bytes_) / kStepBytes * kStepBytes;
    const uint64_t available = measured_->available_bytes;
    return FileSystem::Space{.total_bytes = measured_->total_bytes,
                             .available_bytes = available > expected ? available - expected : 0};
  }
  // The log has taken a good part of the measured space, and cuts may have given it back.
  bool stale() const { return measured_ && logged_bytes_ > measured_->available_bytes / 16; }

 private:
  static constexpr uint64_t kStepBytes = 64 << 10;  // an idle member reports what `df` does

  std::optional<FileSystem::Space> measured_;
  uint64_t logged_bytes_ = 0;  // since the measurement
  uint64_t unflushed_bytes_ = 0;
};

}  // namespace kdb::raftnode
