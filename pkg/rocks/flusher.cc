#include "pkg/rocks/flusher.h"

#include <rocksdb/convenience.h>

#include <thread>

#include "pkg/base/mutex.h"
#include "pkg/rocks/env_adapter.h"

namespace kdb::rocks {
namespace {

using Properties = rocksdb::DB::Properties;

constexpr uint64_t kMostSealed = 2;  // memtables that wait for a flush
constexpr std::chrono::milliseconds kLookEvery{100};
// Looks in a row at which a flush was due and nothing ran.
constexpr int kNotBegunAfter = 3;
constexpr int kForgottenAfter = 100;

}  // namespace

std::chrono::steady_clock::time_point Flusher::Soon() {
  return std::chrono::steady_clock::now() + kLookEvery;
}

uint64_t Flusher::Property(const std::string& name) const {
  uint64_t value = 0;
  db_.GetIntProperty(name, &value);
  return value;
}

absl::Status Flusher::AwaitMemory(EngineMetrics& metrics) const {
  for (int idle = 0; patient_;) {
    const FlushTracker::State state = flushes_->state();
    if (Property(Properties::kNumImmutableMemTable) < kMostSealed) break;
    // A due flush may still wait for its thread. That wait is bounded, because RocksDB can forget a
    // flush. After an error no flush begins, and the write reports that error.
    idle = Property(Properties::kNumRunningFlushes) == 0 ? idle + 1 : 0;
    if (idle > (state.errors > resumed_after_ ? 0 : kNotBegunAfter)) break;
    if (!state.shortage.ok()) return state.shortage;
    const auto start = std::chrono::steady_clock::now();
    flushes_->WaitForChange(state, Soon());
    metrics.NoteStallSince(start);
  }
  return absl::OkStatus();
}

rocksdb::Status Flusher::Flush() {
  if (!patient_) return Flush(/*rocksdb_waits=*/true);
  // In RocksDB 9, a flush that is requested after an error displaces the flush of Resume.
  const FlushTracker::State state = flushes_->state();
  if (state.errors > resumed_after_ && Property(Properties::kNumImmutableMemTable) > 0) {
    return state.error;
  }
  rocksdb::Status status = Flush(/*rocksdb_waits=*/false);
  return status.IsTryAgain() ? Flush(/*rocksdb_waits=*/true) : status;
}

// RocksDB seals the memtable before it returns; what was sealed then is durable when no sealed one
// waits, or at the end of the second flush from here: the first may have started before. TryAgain:
// none begins, and RocksDB tells why only to who has it wait, such as an error that came before.
rocksdb::Status Flusher::Flush(bool rocksdb_waits) {
  const uint64_t errors = flushes_->state().errors;
  rocksdb::FlushOptions options;
  options.wait = rocksdb_waits;
  // Else it waits for compactions, which a nearly full disk may have no room for.
  options.allow_write_stall = true;
  rocksdb::Status status = db_.Flush(options);
  if (!status.ok()) return status;
  int idle = 0;
  FlushTracker::State state = flushes_->state();
  for (const uint64_t second = state.flushes + 2; state.flushes < second;) {
    if (state.errors != errors) return state.error;
    if (Property(Properties::kNumImmutableMemTable) == 0) return status;
    if (!state.shortage.ok()) return ToRocks(state.shortage);
    idle = WaitsForNothing() ? idle + 1 : 0;
    if (!rocksdb_waits && idle >= kNotBegunAfter) return rocksdb::Status::TryAgain();
    state = patient_ ? flushes_->WaitForChange(state, Soon()) : flushes_->WaitForChange(state);
  }
  return state.errors == errors ? status : state.error;
}

// One that was due when a compaction had no room for its record in the MANIFEST is forgotten by
// RocksDB 7.8 (DBImpl::BackgroundFlush returns with that error, and leaves it in a queue that
// nobody looks at): the wait would have no end.
rocksdb::Status Flusher::Resume(absl::FunctionRef<bool()> compacting) {
  Mutex mu;
  CondVar changed;
  bool resumed = false;
  std::thread watch([&] {
    MutexLock lock(mu);
    for (int idle = 0; !resumed && idle < kForgottenAfter;) {
      changed.WaitUntil(mu, Soon());
      idle = WaitsForNothing() && !compacting() ? idle + 1 : 0;
    }
    if (resumed) return;
    stuck_ = true;
    rocksdb::CancelAllBackgroundWork(&db_, /*wait=*/false);
  });
  const uint64_t errors = flushes_->state().errors;
  rocksdb::Status status = db_.Resume();
  if (status.ok()) resumed_after_ = errors;
  {
    MutexLock lock(mu);
    resumed = true;
    changed.NotifyAll();
  }
  watch.join();
  return status;
}

// A flush is due, and no job runs that it could wait for.
bool Flusher::WaitsForNothing() const {
  return Property(Properties::kMemTableFlushPending) != 0 &&
         Property(Properties::kNumRunningFlushes) == 0 &&
         Property(Properties::kNumRunningCompactions) == 0;
}

}  // namespace kdb::rocks
