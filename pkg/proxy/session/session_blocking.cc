// Hands a session's blocking command to the proxy's waiters, which are on the first I/O thread. So
// the clients of all threads share one queue for each key.
#include <algorithm>
#include <utility>

#include "pkg/proxy/connection.h"
#include "pkg/proxy/io_thread.h"
#include "pkg/shard/database.h"

namespace kdb::proxy {

// LMPOP and ZMPOP across groups go there too: the waiters put back what a client has left unread.
bool Session::NeedsWaiters(const redis::Command& command, ArgSpan args) const {
  if (blocking::MayBlock(command, args)) return true;
  if (!redis::PopsKeysApart(command)) return false;
  std::vector<int> positions;
  redis::KeyPositions(command, args, &positions);
  auto owner = [&](int at) {
    return thread_.router().OwnerOf(shard::SlotOf(args[static_cast<size_t>(at)], info_.database));
  };
  return std::ranges::any_of(positions, [&](int at) { return owner(at) != owner(positions[0]); });
}

void Session::Block(const redis::Command& command, ArgSpan args) {
  served_ = held_ = info_.blocked = true;
  const uint64_t number = OpenReply(&command);
  NextReplyMode();
  // The request lives until its element is delivered or put back, and a drain waits for that.
  std::atomic<size_t>& requests = thread_.blocking_requests();
  ++requests;
  const blocking::Waiters::RequestRef request(new blocking::Request(command, args, mode()),
                                              [&requests](const blocking::Request* ended) {
                                                delete ended;
                                                --requests;
                                              });
  blocked_in_ = request;
  auto deliver = [weak = connection_.weak_from_this(), &home = thread_, number, request](
                     const std::string& reply, Clock::Duration since) {
    const std::shared_ptr<Connection> connection = weak.lock();
    if (connection != nullptr && connection->session().Unblock(number, reply, since)) return;
    home.WithWaiters(
        [request, reply](blocking::Waiters& waiters) { waiters.PutBack(request, reply); });
  };
  auto done = [&executor = thread_.executor(), deliver](std::string reply, Clock::Duration since) {
    executor.Post([deliver, reply = std::move(reply), since] { deliver(reply, since); });
  };
  thread_.WithWaiters([id = info_.id, request, done](blocking::Waiters& waiters) {
    waiters.Block(id, request, done);
  });
}

bool Session::Unblock(uint64_t number, const std::string& reply, Clock::Duration since) {
  connection_.CloseIfPeerLeft();
  if (closed_) return false;
  held_ = info_.blocked = false;
  replies_.SetBegan(number, since);
  blocked_in_ = nullptr;
  if (reply.empty()) {  // dismissed: the client sends its command again on a new connection
    replies_.SetSilent(number, true);
    if (!connection_.ended()) connection_.End(CloseReason::kDrain);
  }
  // A try that was under way when the user changed may have taken an element: the client gets it.
  const std::string denial = std::exchange(blocked_denial_, {});
  Complete(number, !denial.empty() && reply.starts_with("-UNBLOCKED") ? denial : reply);
  return true;
}

}  // namespace kdb::proxy
