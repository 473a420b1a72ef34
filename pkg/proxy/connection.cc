#include "pkg/proxy/connection.h"

#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>

#include <utility>

#include "pkg/base/free_memory.h"
#include "pkg/proxy/io_thread.h"

namespace kdb::proxy {
namespace {

// Taking a request with so many apart keeps a thread busy for milliseconds.
constexpr size_t kWideArguments = 20'000;
constexpr std::chrono::milliseconds kPeekInterval{250};

// A peer that vanished is noticed after some minutes. Without TCP_USER_TIMEOUT, which would also
// end a living one that reads nothing for as long: max-output bounds what waits for it.
void ConfigureSocket(int fd) {
  auto set = [fd](int level, int option, int value) {
    setsockopt(fd, level, option, &value, sizeof(value));  // best effort
  };
  set(SOL_SOCKET, SO_KEEPALIVE, 1);
  set(IPPROTO_TCP, TCP_KEEPIDLE, 120);
  set(IPPROTO_TCP, TCP_KEEPINTVL, 20);
  set(IPPROTO_TCP, TCP_KEEPCNT, 3);
}

// Returns the command that an array of bulk strings begins with, or null. The rest may be missing.
const redis::Command* CommandOfRequest(std::string_view request) {
  constexpr size_t kBytesOfName = 64;
  const std::string name = "*1" + std::string(request.substr(request.find('\r'), kBytesOfName));
  resp::RequestParser parser(resp::RequestLimits{});
  if (parser.Parse(name) != resp::RequestParser::Outcome::kRequest) return nullptr;
  return redis::FindCommand(parser.args().front());
}

}  // namespace

Connection::Connection(net::Socket socket, IoThread& thread, ClientInfo info)
    : socket_(std::move(socket)),
      thread_(thread),
      session_(*this, thread, std::move(info)),
      parser_(thread.limits().request),
      account_(thread.input(), [this] {
        thread_.executor().Post([weak = weak_from_this()] {
          if (const std::shared_ptr<Connection> self = weak.lock()) self->thread_.MarkDirty(*self);
        });
      }) {}

void Connection::Start() {
  ConfigureSocket(socket_.tcp().native_handle());
  WaitReadable();
}

void Connection::Resume(std::string input, bool wide) {
  session_.NoteServed();
  wide_ = wide;
  input_ = std::move(input);
  has_requests_ = !input_.empty();
  if (has_requests_ && !wide) NoteStarted(routing::kTurnBytes);  // its pipeline goes on
  Start();
  if (!input_.empty()) thread_.MarkDirty(*this);
}

const ClientInfo& Connection::info() {
  ClientInfo& info = session_.info();
  info.fd = socket_.tcp().native_handle();
  info.queued = session_.queued();
  info.input_bytes = input_.size();
  info.output_bytes = untaken_bytes();
  return info;
}

// --- Reading.

void Connection::WaitReadable() {
  if (reading_ || ended_ || closed_) return;
  reading_ = true;
  socket_.WaitReadable([self = shared_from_this()](const asio::error_code& error) {
    self->reading_ = false;
    if (!error && !self->closed_) self->OnReadable();
  });
}

// A blocked client's input stays unread, but its end must be noticed: it would take an element.
void Connection::WatchBlockedClient() {
  CloseIfPeerLeft();
  if (closed_ || std::exchange(peeks_later_, true)) return;
  thread_.executor().PostAfter(kPeekInterval, [weak = weak_from_this()] {
    const std::shared_ptr<Connection> self = weak.lock();
    if (self == nullptr) return;
    self->peeks_later_ = false;
    self->thread_.MarkDirty(*self);
  });
}

void Connection::CloseIfPeerLeft() {
  if (closed_) return;
  pollfd peer{.fd = socket_.tcp().native_handle(), .events = POLLRDHUP, .revents = 0};
  if (poll(&peer, 1, 0) == 1) Close(CloseReason::kClient);
}

void Connection::OnReadable() {
  if (session_.blocked()) return WatchBlockedClient();
  if (ended_ || !MayRun()) return;  // Turn goes on
  // The end of the stream must not overtake requests that were read.
  if (has_requests_) return thread_.MarkDirty(*this);
  if (read_all_ && input_.empty() && session_.replies().empty()) NoteNewPipeline();
  std::string_view data;
  const size_t most = ReadableBytes();
  if (most == 0 || !ReadSome(most, &data)) return;
  read_at_ = thread_.clock().Monotonic();
  TakeInput(data);
  // Its Turn goes on reading: the commands go to their shards before a system call for more.
  if (!closed_) thread_.MarkDirty(*this);
}

// Into the thread's buffer: an idle connection needs none.
bool Connection::ReadSome(size_t most, std::string_view* data) {
  const asio::mutable_buffer space = asio::buffer(thread_.scratch(), most);
  asio::error_code error;
  size_t n = socket_.ReadSome({static_cast<char*>(space.data()), space.size()}, error);
  *data = {static_cast<const char*>(space.data()), n};
  read_all_ = n < space.size();
  if (!input_.empty()) *data = input_.append(*data);
  thread_.stats().NoteReceived(n);
  account_.NoteProgress(n);
  if (!error || error == asio::error::would_block || error == asio::error::try_again) return true;
  if (error != asio::error::eof || unreachable_) {
    Close(CloseReason::kClient);
    return false;
  }
  // What it sent before is answered: it may have closed only its side.
  eof_ = ended_ = true;
  thread_.NoteHangUp(*this);
  thread_.MarkDirty(*this);
  return false;
}

// `data` is input_, or the thread's buffer while input_ is empty.
void Connection::TakeInput(std::string_view data) {
  auto before = static_cast<int64_t>(kept_);
  size_t used = RunRequests(data);
  if (closed_) return;
  std::string_view rest = data.substr(used);
  if (rest.empty()) {
    FreeCapacity(input_);
    parser_.Parse({});  // gives memory back
  } else if (used > 0 || input_.empty()) {
    std::string(rest).swap(input_);  // an assignment would keep the capacity
  }
  kept_ = input_.size();
  thread_.stats().NoteInput(static_cast<int64_t>(kept_) - before);
  CountInput(/*took_request=*/used > 0 || offered_bytes_ > 0);
}

// The input still begins with the request when the parser starts to drop it.
resp::RequestParser::Outcome Connection::Parse(std::string_view input) {
  const bool was_dropping = parser_.drops();
  const resp::RequestParser::Outcome outcome = parser_.Parse(input);
  const bool too_large = parser_.drops() || outcome == resp::RequestParser::Outcome::kTooLarge;
  if (too_large && !was_dropping) oversized_ = CommandOfRequest(input);
  return outcome;
}

size_t Connection::RunRequests(std::string_view data) {
  size_t used = 0;
  offered_bytes_ = 0;
  has_requests_ = false;
  while (!ended_ && !closed_ && used < data.size() && MayRun()) {
    const ClientInfo& client = session_.info();
    parser_.set_authenticated(client.authenticated ||
                              thread_.context().users.IsOpen(*client.login.account));
    switch (Parse(data.substr(used))) {
      case resp::RequestParser::Outcome::kNeedMore:
        wide_ = parser_.arguments_wanted() >= kWideArguments;
        return used + parser_.consumed();
      case resp::RequestParser::Outcome::kError:
        End(CloseReason::kProtocolError);
        session_.RefuseRequest(nullptr, parser_.error(), read_at_);
        return data.size();
      case resp::RequestParser::Outcome::kRequest: {
        wide_ = parser_.args().size() >= kWideArguments;
        const bool may_end = drains_later_ && session_.in_transaction();
        if (parser_.args().empty() || session_.Run(parser_.args(), parser_.consumed(), read_at_)) {
          used += parser_.consumed();
        } else {  // it is parsed again in its turn
          offered_bytes_ = parser_.consumed();
          parser_.Parse({});  // gives memory back
        }
        // The connection must end before its pipeline opens the next transaction.
        if (may_end && !ended_ && !closed_) Drain();
        break;
      }
      case resp::RequestParser::Outcome::kTooLarge:
        used += parser_.consumed();
        session_.RefuseRequest(oversized_, parser_.error(), read_at_);
        break;
    }
  }
  has_requests_ = !ended_ && used < data.size();
  return ended_ ? data.size() : used;
}

bool Connection::MayRun() {
  if (in_line() || !session_.ready()) return false;
  // Its Turn is due: it writes, and closes if that does not help.
  return untaken_bytes() <= thread_.limits().max_output_bytes;
}

void Connection::RunWaiting() {
  // Only the drain of a whole proxy would dismiss a command that blocks from now on.
  if (ended_ && drain_reason_ != CloseReason::kDrain) return;
  if (!in_line() && session_.RunWaiting() && !closed_) CountInput(/*took_request=*/true);
}

void Connection::OnTurn() {
  RunWaiting();
  if (has_requests_ && !closed_) TakeInput(input_);
  if (!closed_) thread_.MarkDirty(*this);
}

void Connection::OnRefused(routing::Reply reply) {
  session_.RefuseNext(reply.error_text());
  OnTurn();
  session_.RefuseNext({});
}

// --- Writing.

void Connection::OnReply() {
  CountOutput();
  thread_.MarkDirty(*this);
}

void Connection::Turn() {
  if (closed_ || lingering_) return;
  const ConnectionLimits& limits = thread_.limits();
  if (in_line() && session_.replies().empty()) NoteAnswered();
  RunWaiting();
  if (retiring_ && !ended_ && (drains_later_ || AtRest())) Drain();
  if (!writing_) Write();
  if (closed_) return;
  CountOutput();
  if (untaken_bytes() > limits.max_output_bytes) return Close(CloseReason::kSlowReader);
  if (untaken_bytes() > kFairOutput) thread_.CutOffLargest();
  if (closed_) return;
  if (Finished()) return Linger();
  if (thread_.Moves(*this)) return;
  if (!input_.empty() && !ended_ && MayRun()) TakeInput(input_);
  if (closed_ || ended_) return;
  if (session_.blocked() ? !peeks_later_ : MayRun()) WaitReadable();
}

// --- To another thread.

bool Connection::MayMove() {
  // A client may write all before it reads: it would wait for this connection, and that for it.
  if (writing_) return false;
  if (in_line() || hung_up()) return false;
  return (session_.served() || wide_) && session_.movable() && !parser_.drops() && !ended_ &&
         !retiring_;
}

absl::StatusOr<net::Socket> Connection::HandOver(asio::io_context& loop) {
  absl::StatusOr<net::Socket> moved = socket_.MoveTo(loop);
  if (!moved.ok()) {
    Close(CloseReason::kClient);
    return moved;
  }
  closed_ = true;
  StopCounting();
  thread_.stats().NoteInput(-static_cast<int64_t>(kept_));
  return moved;
}

bool Connection::Finished() const {
  return ended_ && session_.replies().empty() && output_.empty();
}

void Connection::Write() {
  if (unreachable_) return DiscardOutput();
  while (!output_.empty()) {
    OutputBuffer::Gather gather;
    asio::error_code error;
    // The end of the stream goes with the last reply: who has that sees both, or neither.
    size_t n = socket_.WriteSome(output_.Fill(&gather),
                                 ended_ && session_.replies().empty() ? MSG_MORE : 0, error);
    if (error == asio::error::would_block || error == asio::error::try_again) break;
    if (error) return OnWriteFailed();
    output_.Consume(n);
    unread_since_ = {};
    thread_.stats().NoteSent(n);
    thread_.stats().NoteOutput(-static_cast<int64_t>(n));
  }
  if (output_.empty()) return;
  writing_ = true;
  socket_.WaitWritable([self = shared_from_this()](const asio::error_code& error) {
    self->writing_ = false;
    if (!error) self->Turn();
  });
}

}  // namespace kdb::proxy
