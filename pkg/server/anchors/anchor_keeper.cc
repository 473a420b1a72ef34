#include "pkg/server/anchors/anchor_keeper.h"

#include <chrono>
#include <limits>
#include <utility>

namespace kdb::server {

AnchorKeeper::AnchorKeeper(const Parts& parts)
    : proposer_(parts.proposer),
      clock_(parts.clock),
      boot_id_(parts.boot_id),
      logger_(parts.logger),
      file_(parts.fs, parts.path),
      background_(parts.background) {
  const absl::StatusOr<Anchor> stored = file_.Read();
  if (!stored.ok()) {
    logger_->warn("starting without an anchor of the shard's replicated clock: {}",
                  stored.status().ToString());
  }
  anchor_ = saved_ = stored.value_or(Anchor());
}

AnchorKeeper::~AnchorKeeper() {
  background_.Close();
  Save();
}

void AnchorKeeper::Look(const raftnode::LogEnd& end) {
  Renew({.term = end.term, .index = end.index, .ms = LeaderTimeMs(end.term)});
  Save();
}

kv::Succession AnchorKeeper::Succession() {
  MutexLock lock(mu_);
  return {.last_term = elected_with_.term,
          .last_index = elected_with_.index,
          .anchor = anchor_.At(Now())};
}

void AnchorKeeper::StopLeading(raft::Term term) {
  Renew({.term = term, .index = std::numeric_limits<raft::Index>::max(), .ms = LeaderTimeMs(term)});
}

void AnchorKeeper::OnLeaderTime(const raft::LogTimeReading& reading) {
  if (Renew(reading)) background_.Post([this] { Save(); });
}

// A leader sends readings only after it has used the anchors.
raft::LogTimeReading AnchorKeeper::AnchorFor(raft::Term term) {
  MutexLock lock(mu_);
  return anchor_.term() == term ? raft::LogTimeReading() : anchor_.At(Now());
}

void AnchorKeeper::OnElected(raft::Term last_term, raft::Index last_index) {
  MutexLock lock(mu_);
  elected_with_ = {.index = last_index, .term = last_term};
}

MachineTime AnchorKeeper::Now() const {
  return {.boot_id = boot_id_,
          .since_boot_us = clock_.SinceBoot() / std::chrono::microseconds(1),
          .wall_ms = clock_.WallMillis()};
}

bool AnchorKeeper::Renew(const raft::LogTimeReading& reading) {
  MutexLock lock(mu_);
  const raft::Term before = anchor_.term();
  anchor_.Renew(reading, Now());
  return anchor_.term() != before;
}

void AnchorKeeper::Save() {
  Anchor anchor;
  {
    MutexLock lock(mu_);
    anchor = anchor_;
  }
  if (anchor == saved_) return;
  const absl::Status written = file_.Write(anchor);
  const bool failed_before = std::exchange(failing_, !written.ok());
  if (written.ok()) {
    saved_ = anchor;
  } else if (!failed_before) {
    logger_->warn("cannot save the anchor of the shard's replicated clock: {}", written.ToString());
  }
}

}  // namespace kdb::server
