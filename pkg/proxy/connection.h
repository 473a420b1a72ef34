// One client's socket: reads requests for its Session, and writes the replies. All of it runs on
// its I/O thread.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "pkg/net/intake.h"
#include "pkg/net/socket.h"
#include "pkg/proxy/connection_metrics.h"
#include "pkg/proxy/output_buffer.h"
#include "pkg/proxy/session/session.h"
#include "pkg/resp/request_parser.h"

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
inline constexpr std::chrono::seconds kTransactionGrace{2};

// Shared by its asynchronous operations. An idle one holds no buffer.
class Connection : public std::enable_shared_from_this<Connection>, public routing::LineClient {
 public:
  Connection(net::Socket socket, IoThread& thread, ClientInfo info);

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
  // Starts no command after the one in line, or after the end of the open transaction. Closes when
  // the client has the replies.
  void Drain();
  // Drains this connection while the proxy goes on. A blocked command that has taken nothing gets
  // no reply, and an open transaction has kTransactionGrace to finish.
  void DrainAlone(CloseReason reason);
  void Close(CloseReason reason);
  const ClientInfo& info();
  // Closes it if its client stands still and holds memory that others wait for. Call it a few times
  // a second.
  void CloseIfStalled(Clock::Duration now);

  // --- For its session.
  Session& session() { return session_; }
  // Appends to the output.
  void Send(std::string bytes) { output_.Append(std::move(bytes)); }
  // A reply has come: counts the output, and asks for a Turn.
  void OnReply();
  // Runs no more commands, and closes when the client has the replies.
  void End(CloseReason reason);
  bool ended() const { return ended_; }
  // A write has failed, so no reply reaches the client.
  bool unreachable() const { return unreachable_; }
  // Counts replies that wait for older ones, too.
  size_t untaken_bytes() const { return output_.bytes() + session_.replies().held_bytes(); }
  // Closes it if the client has closed its side, even if there is input left to read.
  void CloseIfPeerLeft();

 private:
  void OnTurn() override;
  void OnRefused(routing::Reply reply) override;
  // Starts the command that the session holds back, if that command may start now.
  void RunWaiting();

  void WaitReadable();
  void OnReadable();
  void WatchBlockedClient();
  // False when the connection is closed.
  bool ReadSome(size_t most, std::string_view* data);
  void TakeInput(std::string_view data);
  resp::RequestParser::Outcome Parse(std::string_view input);
  size_t RunRequests(std::string_view data);
  bool MayRun();
  // It has nothing that stays on this thread but what is under way.
  bool MayMove();
  bool AwaitsReplies() const { return !session_.replies().empty() || !output_.empty(); }
  // Moves the socket to another thread's loop. On an error the connection is closed.
  absl::StatusOr<net::Socket> HandOver(asio::io_context& loop);
  // --- connection_memory.cc
  // How much it may read now. 0: it waits for memory, and gets a Turn when there is some.
  size_t ReadableBytes();
  // Tells the intake what it holds. `took_request`: a request has just ended.
  void CountInput(bool took_request);
  void CountOutput();
  void StopCounting();

  void Write();
  void OnWriteFailed();
  void DiscardOutput();
  bool AtRest();
  void EndDrain();
  bool Finished() const;
  void Linger();
  void LingerOn();

  net::Socket socket_;
  IoThread& thread_;
  Session session_;
  resp::RequestParser parser_;
  std::string input_;             // of a request that is not whole, or may not run yet
  size_t kept_ = 0;               // input_.size() as the metrics know it
  net::Intake::Account account_;  // of input_, and the session's
  size_t offered_bytes_ = 0;      // of the first request of input_, if that request waits in line
  net::Intake::Charge offered_charge_;  // counts those bytes instead of account_
  size_t counted_unread_ = 0;           // as the reply room knows them
  size_t counted_queued_ = 0;
  Clock::Duration unread_since_{};  // with no byte taken; zero: not watched
  OutputBuffer output_;
  Clock::Duration read_at_{};
  const redis::Command* oversized_ = nullptr;  // of the last request over a limit, if it is known

  bool reading_ = false;  // waits for the socket
  bool writing_ = false;
  bool dirty_ = false;         // Turn is due
  bool blocked_ = false;       // the end of a pause will wake it
  bool watched_ = false;       // by HangUps
  bool has_requests_ = false;  // input_ may begin with a whole request
  bool read_all_ = true;       // the last read left nothing in the socket
  bool peeks_later_ = false;   // its client is blocked, and has sent more
  bool wide_ = false;          // its last request, which may be unfinished, has very many arguments
  bool retiring_ = false;
  bool drains_later_ = false;  // after its turn in line, or after its transaction
  bool ended_ = false;         // runs no more: end of file, QUIT, a protocol error, drain
  bool eof_ = false;
  bool unreachable_ = false;
  bool lingering_ = false;  // all is answered, and this side closed
  bool closed_ = false;
  Clock::Duration linger_until_{};
  Clock::Duration quiet_since_{};  // while lingering_
  CloseReason drain_reason_ = CloseReason::kDrain;
  CloseReason end_reason_ = CloseReason::kClient;

  friend class IoThread;
};

}  // namespace kdb::proxy
