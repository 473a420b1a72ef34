// Bounds the memory of what all connections of a process are reading.
//
// Bytes are counted in two ways. An Account holds unfinished input, which only its peer can
// complete. A Charge holds finished input, which the process works off by itself.
//
// Below half of the limit every account may read. Above it one account at a time has the turn, in
// the order of asking, and only while charges are below a quarter of the limit. That account can
// always finish its input, so partly read input never blocks everything. If its peer stalls, it
// passes the turn on; once the limit is reached, its owner has to drop it instead. So the total
// stays below the limit and one input.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <list>
#include <optional>
#include <utility>

#include "pkg/base/clock.h"
#include "pkg/base/executor.h"
#include "pkg/base/mutex.h"

namespace kdb::net {

// Thread-safe. Outlives its accounts and charges.
class Intake {
 public:
  // An account that has the turn while others wait must read this much in kStallTime.
  static constexpr size_t kLeastProgress = 320 << 10;
  static constexpr std::chrono::seconds kStallTime{5};
  // Below the limit it passes the turn on after this long.
  static constexpr std::chrono::milliseconds kYieldTime{200};

  // One connection's unfinished input. Not thread-safe.
  class Account {
   public:
    // `wake` says that MayRead is worth asking again. It runs on any thread under a lock, so it may
    // only post a task.
    Account(Intake& intake, Task wake) : intake_(intake), wake_(std::move(wake)) {}
    ~Account() { Clear(); }
    Account(const Account&) = delete;
    Account& operator=(const Account&) = delete;

    // False: it waits in line.
    bool MayRead();
    // Sets what it holds.
    void Hold(size_t bytes);
    size_t held() const { return held_; }
    void NoteProgress(size_t bytes) { progress_ += bytes; }
    // Gives up its turn, or its place in line.
    void EndTurn();
    // It holds nothing any more, and waits for nothing.
    void Clear();
    bool has_turn() const { return turn_.load(); }
    // Call it a few times a second. True: its peer blocks the others, and the owner has to drop it.
    // `excused`: the owner itself keeps it from reading.
    bool Stalls(Clock::Duration now, bool excused = false);

   private:
    friend class Intake;

    Intake& intake_;
    Task wake_;
    size_t held_ = 0;
    size_t progress_ = 0;  // since watched_since_
    std::optional<Clock::Duration> watched_since_;
    bool asked_ = false;  // it may be in line, or have the turn
    // These change under the intake's lock.
    std::atomic<bool> turn_ = false;
    std::optional<std::list<Account*>::iterator> place_;
  };

  // Finished input, until the object is destroyed. It may be destroyed on any thread.
  class Charge {
   public:
    Charge() = default;
    Charge(Intake& intake, size_t bytes);
    Charge(Charge&& other) noexcept;
    Charge& operator=(Charge&& other) noexcept;
    ~Charge();

   private:
    Intake* intake_ = nullptr;
    size_t bytes_ = 0;
  };

  explicit Intake(size_t limit) : limit_(limit) {}

  // Counts accounts and charges.
  size_t bytes() const { return total_.load(); }
  bool full() const { return bytes() >= limit_; }
  // Accounts in line.
  size_t waiting() const { return waiting_.load(); }

 private:
  bool open() const { return bytes() < limit_ / 2; }
  void Release(size_t bytes);
  void WakeLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  const size_t limit_;
  std::atomic<size_t> total_ = 0;
  std::atomic<size_t> charged_ = 0;
  std::atomic<size_t> waiting_ = 0;  // line_.size()

  Mutex mu_;
  std::list<Account*> line_ ABSL_GUARDED_BY(mu_);
  bool turn_taken_ ABSL_GUARDED_BY(mu_) = false;
};

}  // namespace kdb::net
