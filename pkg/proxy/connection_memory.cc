// How a connection keeps to the bounds that all connections share: net::Intake for requests,
// routing::ReplyRoom for replies.
#include <algorithm>
#include <utility>

#include "pkg/proxy/connection.h"
#include "pkg/proxy/io_thread.h"

namespace kdb::proxy {
namespace {

// Every connection may hold this much input even at the limit, so small commands never wait.
constexpr size_t kAlwaysReadBytes = 4 << 10;

// Small amounts count as none, which keeps the usual command off the shared counters.
int64_t Recount(size_t bytes, size_t& counted) {
  if (bytes <= routing::kSmallReplyBytes) bytes = 0;
  return static_cast<int64_t>(bytes) - static_cast<int64_t>(std::exchange(counted, bytes));
}

}  // namespace

size_t Connection::ReadableBytes() {
  const size_t held = account_.held();
  if (!thread_.input().full()) {
    return held < kLargeRequestBytes || account_.MayRead() ? SIZE_MAX : 0;
  }
  if (held < kAlwaysReadBytes) return kAlwaysReadBytes - held;
  if (!account_.MayRead()) return 0;
  // It reads little beyond its request, because it keeps the rest while it waits again.
  const size_t wanted = parser_.bytes_wanted();
  return std::max(kAlwaysReadBytes, wanted - std::min(wanted, input_.size()));
}

void Connection::CountInput(bool took_request) {
  // A request in line is finished input. It is charged first, so the total never seems too low.
  offered_charge_ = offered_bytes_ == 0 ? net::Intake::Charge()
                                        : net::Intake::Charge(thread_.input(), offered_bytes_);
  account_.Hold(input_.size() - offered_bytes_ + session_.input_bytes());
  // A transaction keeps the turn, because only its end frees its memory.
  const bool finished = took_request && session_.transaction_bytes() < kAlwaysReadBytes;
  if (finished || account_.held() < kAlwaysReadBytes) account_.EndTurn();
}

void Connection::CountOutput() {
  const int64_t unread = Recount(closed_ ? 0 : output_.bytes(), counted_unread_);
  const int64_t queued = Recount(closed_ ? 0 : session_.replies().held_bytes(), counted_queued_);
  if (unread != 0) thread_.reply_room().NoteUnread(unread);
  if (queued != 0) thread_.reply_room().NoteQueued(queued);
}

void Connection::StopCounting() {
  offered_charge_ = {};
  account_.Clear();
  CountOutput();
}

void Connection::CloseIfStalled(Clock::Duration now) {
  if (closed_) return;
  if (account_.has_turn() && account_.Stalls(now, /*excused=*/!MayRun())) {
    return Close(CloseReason::kTimeout);
  }
  if (counted_unread_ == 0 || thread_.reply_room().waiting() == 0) return;
  if (unread_since_ == Clock::Duration::zero()) unread_since_ = now;
  if (now - unread_since_ >= net::Intake::kStallTime) Close(CloseReason::kSlowReader);
}

}  // namespace kdb::proxy
