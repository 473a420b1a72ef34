// One client's connection: reads requests, runs them in order, writes replies in order. All of it
// on its I/O thread.
#pragma once

#include <asio/ip/tcp.hpp>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "pkg/net/intake.h"
#include "pkg/proxy/connection_metrics.h"
#include "pkg/proxy/local_command.h"
#include "pkg/proxy/output_buffer.h"
#include "pkg/proxy/reply_queue.h"
#include "pkg/proxy/subscriber.h"
#include "pkg/proxy/transaction.h"
#include "pkg/resp/request_parser.h"
#include "pkg/routing/client_order.h"

namespace kdb::proxy {

class IoThread;

struct ConnectionLimits {
  resp::RequestLimits request;
  size_t max_pending = 1024;            // commands without a reply; more are not read
  size_t max_output_bytes = 256 << 20;  // unread replies; the client is cut off
  // Of all clients of a process; beyond, those that have more than a fair part are cut off.
  size_t max_output_total_bytes = 1 << 30;
};

// What each may keep unread when all together have too much.
inline constexpr size_t kFairOutput = 1 << 20;

// A larger request counts towards max-input-total until it is answered; max-queued bounds the rest.
inline constexpr size_t kLargeRequestBytes = 64 << 10;

// Shared by its asynchronous operations. An idle one holds no buffer.
class Connection : public std::enable_shared_from_this<Connection> {
 public:
  Connection(asio::ip::tcp::socket socket, IoThread& thread, ClientInfo info);

  void Start();
  // Instead of Start, when another thread served the client before. `input` is what that left
  // unread.
  void Resume(std::string input, bool wide);
  // Writes what it can, goes on reading if it may: once per turn of the loop in which anything
  // changed.
  void Turn();
  // Closes with the reply to the client's next command: a client that waits for a reply sends
  // nothing meanwhile, so none of its commands meets a closed connection.
  void Retire() { retiring_ = true; }
  // Runs no more; closes when what was read is answered and the client has the replies.
  void Drain();
  void Close(CloseReason reason);
  const ClientInfo& info();
  // Closes it if its client stands still and holds memory that others wait for. Call it a few times
  // a second.
  void CloseIfStalled(Clock::Duration now);

 private:
  class Call;
  class PubsubSide;
  struct Execution;
  // Takes the encoded reply, on the connection's thread and while the connection exists.
  using Finish = std::function<void(std::string reply)>;

  void WaitReadable();
  void OnReadable();
  // False when the connection is closed.
  bool ReadSome(size_t most, std::string_view* data);
  void TakeInput(std::string_view data);
  size_t RunRequests(std::string_view data);
  bool MayRun();
  // It has nothing that stays on this thread but what is under way.
  bool MayMove();
  bool AwaitsReplies() const { return !replies_.empty() || !output_.empty(); }
  // The socket, from now on of another thread's loop. Not open: that has no room for it, and the
  // connection is closed.
  asio::ip::tcp::socket HandOver(asio::io_context& loop);
  void Run(const resp::Args& args);
  // Whether the command has to wait for replies to earlier ones before it starts.
  bool MustWait(const redis::Command& command) const;
  // Starts the command that waited, if it may.
  void RunWaiting();
  void RunLocal(const redis::Command& command, const resp::Args& args);
  void RunRouted(const redis::Command& command, const resp::Args& args);
  // The client's mistake: nothing of an open transaction will run.
  void Reject(const redis::Command* command, std::string_view error);
  void Refuse(const redis::Command* command, std::string_view error);

  using ArgSpan = std::span<const std::string_view>;

  // --- connection_memory.cc
  // How much it may read now. 0: it waits for memory, and gets a Turn when there is some.
  size_t ReadableBytes();
  // Tells the intake what it holds. `took_request`: a request has just ended.
  void CountInput(bool took_request);
  void CountOutput();
  void StopCounting();

  // --- connection_pubsub.cc
  // False: it has nothing to do with pub/sub.
  bool RunPubsub(const redis::Command& command, const resp::Args& args);
  // Runs a command with the flag kPubSub; its reply comes by FinishPubsub.
  void StartPubsub(const redis::Command& command, ArgSpan args, uint64_t number);
  // In RESP2, where messages look like replies.
  bool OnlySubscribes() const;
  // The reply to PING then: as a message, too.
  std::string Pong(ArgSpan args) const;

  // --- connection_transaction.cc
  void RunTransaction(const redis::Command& command, const resp::Args& args);
  void Queue(const redis::Command& command, const resp::Args& args);
  void Watch(const redis::Command& command, const resp::Args& args);
  void Execute(const redis::Command& command);
  // The shard group ran its commands of a transaction; what the proxy answers follows.
  void RunQueuedHere(const std::shared_ptr<Execution>& execution, std::string reply);
  // One after the other: each may change the connection for the next.
  void RunLocals();
  void RunLocal(const redis::Command& command, const routing::OwnedArgs& queued);
  void OnLocalReply(std::string reply);
  // To a command alone, or in the transaction under way.
  void FinishPubsub(uint64_t number, std::string reply);

  void FailProtocol(const std::string& error);
  void EndUnanswered();
  uint64_t OpenReply(const redis::Command* command);
  void NextReplyMode();
  void Complete(uint64_t number, std::string reply);
  // Of replies: those that wait for older ones, too.
  size_t untaken_bytes() const { return output_.bytes() + replies_.held_bytes(); }
  void Write();
  bool AtRest();
  bool Finished() const;
  void Linger();
  void LingerOn();

  asio::ip::tcp::socket socket_;
  IoThread& thread_;
  ClientInfo info_;
  routing::ClientOrder order_;
  Transaction transaction_;
  std::shared_ptr<Execution> execution_;    // while the proxy runs its part; shared with RunLocals
  std::unique_ptr<Subscriber> subscriber_;  // from its first command for pub/sub on
  std::vector<std::string> waiting_;        // the arguments of a command that MustWait
  resp::RequestParser parser_;
  std::string input_;             // of a request that is not whole, or may not run yet
  size_t kept_ = 0;               // input_.size() as the metrics know it
  net::Intake::Account account_;  // of input_, transaction_ and waiting_
  size_t request_bytes_ = 0;      // of the request that starts now, or is in waiting_
  // Large requests without a reply, by the numbers of their replies.
  std::vector<std::pair<uint64_t, net::Intake::Charge>> charges_;
  size_t counted_unread_ = 0;  // as the reply room knows them
  size_t counted_queued_ = 0;
  Clock::Duration unread_since_{};  // with no byte taken; zero: not watched
  ReplyQueue replies_;
  OutputBuffer output_;
  Clock::Duration read_at_{};

  bool reading_ = false;  // waits for the socket
  bool writing_ = false;
  bool dirty_ = false;          // Turn is due
  bool blocked_ = false;        // the router will wake it
  bool held_ = false;           // the next command depends on one that is under way
  bool queued_counts_ = false;  // its transaction has a command that uses the counts
  bool served_ = false;         // it has sent a command for the shards: its handshake is over
  bool wide_ = false;  // its last request, which may be unfinished, has very many arguments
  bool retiring_ = false;
  bool ended_ = false;  // runs no more: end of file, QUIT, a protocol error, drain
  bool eof_ = false;
  bool lingering_ = false;  // all is answered, and this side closed
  bool closed_ = false;
  Clock::Duration linger_until_{};
  Clock::Duration quiet_since_{};  // while lingering_
  CloseReason end_reason_ = CloseReason::kClient;

  friend class IoThread;
};

}  // namespace kdb::proxy
