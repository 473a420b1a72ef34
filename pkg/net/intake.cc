#include "pkg/net/intake.h"

#include <utility>

namespace kdb::net {

bool Intake::Account::MayRead() {
  if (intake_.open() || has_turn()) return true;
  asked_ = true;
  MutexLock lock(intake_.mu_);
  if (!place_.has_value() && !has_turn()) {
    place_ = intake_.line_.insert(intake_.line_.end(), this);
    intake_.waiting_.store(intake_.line_.size());
    intake_.WakeLocked();  // memory may have been released since the first look
  }
  return !place_.has_value();
}

void Intake::Account::Hold(size_t bytes) {
  const size_t before = std::exchange(held_, bytes);
  if (bytes > before) intake_.total_.fetch_add(bytes - before);
  if (bytes < before) intake_.Release(before - bytes);
}

void Intake::Account::EndTurn() {
  if (!std::exchange(asked_, false)) return;
  watched_since_.reset();
  MutexLock lock(intake_.mu_);
  if (place_.has_value()) intake_.line_.erase(*place_);
  place_.reset();
  if (turn_.exchange(false)) intake_.turn_taken_ = false;
  intake_.WakeLocked();
}

void Intake::Account::Clear() {
  Hold(0);
  EndTurn();
}

bool Intake::Account::Stalls(Clock::Duration now, bool excused) {
  if (!has_turn()) return false;
  const bool full = intake_.full();
  if (!watched_since_.has_value() || progress_ >= kLeastProgress || intake_.waiting() == 0 ||
      (excused && full)) {
    watched_since_ = now;
    progress_ = 0;
    return false;
  }
  if (full) return now - *watched_since_ >= kStallTime;
  if (now - *watched_since_ >= kYieldTime) EndTurn();
  return false;
}

Intake::Charge::Charge(Intake& intake, size_t bytes) : intake_(&intake), bytes_(bytes) {
  intake.charged_.fetch_add(bytes);
  intake.total_.fetch_add(bytes);
}

Intake::Charge::Charge(Charge&& other) noexcept
    : intake_(std::exchange(other.intake_, nullptr)), bytes_(other.bytes_) {}

Intake::Charge& Intake::Charge::operator=(Charge&& other) noexcept {
  std::swap(intake_, other.intake_);
  std::swap(bytes_, other.bytes_);
  return *this;
}

Intake::Charge::~Charge() {
  if (intake_ == nullptr) return;
  intake_->charged_.fetch_sub(bytes_);
  intake_->Release(bytes_);
}

void Intake::Release(size_t bytes) {
  total_.fetch_sub(bytes);
  if (waiting() == 0) return;
  MutexLock lock(mu_);
  WakeLocked();
}

void Intake::WakeLocked() {
  while (!line_.empty()) {
    const bool all = open();
    if (!all && (turn_taken_ || charged_.load() > limit_ / 4)) break;
    Account& next = *line_.front();
    line_.pop_front();
    next.place_.reset();
    if (!all) {
      turn_taken_ = true;
      next.turn_.store(true);
    }
    next.wake_();
  }
  waiting_.store(line_.size());
}

}  // namespace kdb::net
