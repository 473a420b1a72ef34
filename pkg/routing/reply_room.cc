#include "pkg/routing/reply_room.h"

#include <utility>

namespace kdb::routing {

ReplyRoom::Claim::Claim(Claim&& other) noexcept
    : room_(std::exchange(other.room_, nullptr)),
      bytes_(std::exchange(other.bytes_, 0)),
      overdraws_(std::exchange(other.overdraws_, false)) {}

ReplyRoom::Claim& ReplyRoom::Claim::operator=(Claim&& other) noexcept {
  std::swap(room_, other.room_);
  std::swap(bytes_, other.bytes_);
  std::swap(overdraws_, other.overdraws_);
  return *this;
}

ReplyRoom::Claim::~Claim() {
  if (room_ == nullptr) return;
  MutexLock lock(room_->mu_);
  room_->claimed_ -= bytes_;
  if (overdraws_) --room_->overdrafts_;
}

bool ReplyRoom::Extend(Claim& claim, size_t bytes, Asker asker, bool others_first) {
  MutexLock lock(mu_);
  const bool privileged = overdrafts_ > 0 && asker.client == overdrawn_by_.client &&
                          asker.number <= overdrawn_by_.number;
  if (others_first && !privileged) return false;
  const int64_t unread = unread_.load();
  if (unread + queued_.load() + static_cast<int64_t>(claimed_ + bytes) > limit_) {
    if (unread > limit_ / 4 || (overdrafts_ > 0 && !privileged)) return false;
    if (overdrafts_ == 0) overdrawn_by_ = asker;
    if (!std::exchange(claim.overdraws_, true)) ++overdrafts_;
  }
  claim.room_ = this;
  claim.bytes_ += bytes;
  claimed_ += bytes;
  return true;
}

}  // namespace kdb::routing
