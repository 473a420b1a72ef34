// One attempt to hand a portion of slots over (design 5):
//
//   ask the target -> export -> begin -> passes -> freeze -> loans end -> last pass, seal
//   -> the target's time passes the seal -> hand over
//
// Any answer but OK ends it. It then leaves the slots as they are: the mover serves frozen ones
// again. After a missed freeze, an attempt that has sent much serves the slots again by itself, and
// goes on with its passes.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "pkg/base/clock.h"
#include "pkg/base/lifetime.h"
#include "pkg/kv/moves/move_pad.h"
#include "pkg/kv/moves/pass_reader.h"
#include "pkg/obs/metrics.h"
#include "pkg/routing/import_sender.h"
#include "pkg/server/moves/backlog_control.h"
#include "pkg/server/moves/move_pacer.h"
#include "pkg/server/moves/move_source.h"
#include "pkg/server/moves/step_log.h"
#include "proto/meta.pb.h"

namespace kdb::server {

// A target that is silent for longer counts as stalled.
inline constexpr std::chrono::milliseconds kNoticeableSilence{2000};
inline constexpr int kMostFreezeDoublings = 3;

struct MoveMetrics {
  explicit MoveMetrics(obs::Registry& registry);

  obs::Counter& slots;
  obs::Counter& bytes;
  obs::Counter& progress;
  obs::Counter& passes;
  obs::Counter& given_up;
  obs::Histogram& freeze_seconds;
};

// Why a move does not advance.
struct Obstacle {
  metapb::MoveProgress::Wait wait = metapb::MoveProgress::NOTHING;
  std::string text;
};
// For an error of routing::ImportSender.
Obstacle ObstacleAtTarget(uint64_t gid, const absl::Status& error);
Obstacle ObstacleOfRound(const kv::OpenRound& round);

// Not thread-safe: it runs on the executor, and may be destroyed there at any time.
class MoveAttempt {
 public:
  // All outlive it.
  struct Parts {
    const MoverOptions& options;
    MoveSource& source;
    routing::ImportSender& sender;
    Executor& executor;
    const Clock& clock;
    MoveMetrics& metrics;
  };
  struct Portion {
    uint64_t move = 0;
    uint64_t to = 0;
    std::vector<shard::Slot> slots;
    std::chrono::milliseconds freeze_limit{0};
    std::chrono::milliseconds margin{0};  // by which the target's lead may grow
    bool shared_sent = false;             // the attempt before brought the target the scripts
    std::string furthest = {};            // the cursor that failed attempts have reached
    Clock::Duration freeze_not_before{};
  };
  // Runs once, in a task of its own. Without an obstacle the slots were handed over.
  using Done = absl::AnyInvocable<void(std::optional<Obstacle>)>;

  MoveAttempt(const Parts& parts, Portion portion, Done done);
  MoveAttempt(const MoveAttempt&) = delete;
  MoveAttempt& operator=(const MoveAttempt&) = delete;

  // Call it regularly: it deals with a silent target.
  void Look();

  const Portion& portion() const { return portion_; }
  bool exported() const { return attempt_ != 0; }
  std::optional<Clock::Duration> frozen_since() const { return frozen_since_; }
  uint64_t keys_sent() const { return keys_sent_; }
  uint64_t bytes_sent() const { return bytes_sent_; }
  const std::string& furthest() const { return furthest_; }
  std::chrono::milliseconds NextMargin() const {
    return pad_ ? pad_->NextMargin() : portion_.margin;
  }
  // Tells why the running attempt cannot hand its slots over yet.
  const Obstacle& obstacle() const { return obstacle_; }
  // How long the target has left an op unanswered, counted from its last answer.
  Clock::Duration Silence() const;

 private:
  enum class Phase : uint8_t {
    kAsking,
    kPasses,
    kFreezing,
    kLastPass,
    kSealed,
    kThawing,
    kHandingOver,
    kEnded
  };

  // Asks whether the target can take slots, and for its time.
  void Ask();
  void Export();
  void StartPass();
  // Sends as much of the pass as may be in flight, and goes on when all is acknowledged.
  void Pump();
  // Whether the pass makes room for clients. One that has to catch up with them does not.
  bool HoldsBack() const;
  void EndPass();
  void CountProgress(uint64_t scanned_bytes);
  bool IsPrecious() const { return exported() && bytes_sent_ >= parts_.options.precious_bytes; }
  // True: the attempt goes on despite the obstacle. False: it has ended.
  bool Outlasts(Obstacle obstacle);
  // Freezes, unless an old loan would keep the slots frozen for long.
  void FreezeOrWait();
  // Starts another pass after at most `pause`.
  void PutOffFreeze(Clock::Duration pause = Clock::Duration::max());
  void Freeze();
  void OnMissedFreeze();
  // These two look again after `pause`, which doubles.
  void AwaitLoans(Clock::Duration pause);
  void AwaitNoted(raft::Index index, Clock::Duration pause);
  void Seal();
  // `target_ms` is the target's answer to the seal, in the source's log time.
  void OnSealed(int64_t sent_ms, int64_t target_ms);
  void HandOver();

  wire::Import NewImport(wire::ImportKind kind) const;
  // The target's time is `behind_ms` before the source's, or after it if that is negative.
  void FinishForClocks(int64_t behind_ms);
  void Send(const wire::Import& import);
  void OnAnswer(const absl::StatusOr<routing::ImportSender::Answer>& answer, int64_t sent_ms);
  void Log(kv::MoveStep::Kind kind, absl::AnyInvocable<void(raft::Index)> then);
  void OnReadError(const absl::Status& error);
  void Finish(std::optional<Obstacle> obstacle);

  const Parts parts_;
  const Portion portion_;
  Done done_;
  StepLog log_;
  Lifetime lifetime_;
  Lifetime in_freeze_;

  Phase phase_ = Phase::kAsking;
  raft::Index attempt_ = 0;      // the index of its first export, by which the target knows it
  raft::Index last_export_ = 0;  // by which the source knows it
  const int64_t right_from_ms_ = parts_.source.Calendar().right_from_ms();
  std::optional<kv::MovePad> pad_;  // nullopt while it asks
  int64_t skew_ms_ = 0;             // the target's answers were this far behind at first
  int slow_answers_ = 0;
  wire::Import seal_;  // the last one
  std::optional<kv::PassReader> pass_;
  int passes_ = 0;
  MovePacer pacer_;
  size_t in_flight_ = 0;
  Clock::Duration last_heard_{};
  BacklogControl backlog_{parts_.options, parts_.source, portion_.slots};
  std::string furthest_ = portion_.furthest;
  Obstacle obstacle_;
  std::optional<Clock::Duration> hindered_since_;
  std::chrono::milliseconds freeze_limit_ = portion_.freeze_limit;
  Clock::Duration freeze_not_before_ = portion_.freeze_not_before;
  std::optional<Clock::Duration> frozen_since_;
  std::optional<Clock::Duration> freeze_put_off_since_;
  std::optional<kv::OpenRound> awaited_;  // by frozen slots
  uint64_t keys_sent_ = 0;
  uint64_t bytes_sent_ = 0;
};

}  // namespace kdb::server
