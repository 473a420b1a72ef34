#include "pkg/http2/connection.h"

#include <netinet/tcp.h>
#include <sys/socket.h>

#include <asio/buffer.hpp>
#include <utility>

#include "pkg/net/address.h"

namespace kdb::http2 {
namespace {

constexpr size_t kWriteBytes = 64 << 10;   // taken from the session for one write
constexpr size_t kKeptCapacity = 4 << 10;  // of an output buffer that is empty
// Of a client that sends what must be answered (pings, resets, refused calls) and does not read.
constexpr size_t kMaxQueuedFrames = 10000;
// For a client that takes its last answers slowly.
constexpr int kMaxLingers = 30;
constexpr int kPausesUntilRetry = 50;

// A peer that vanished is noticed after some minutes, within one when there is something to send.
// Best effort.
void Configure(asio::ip::tcp::socket& socket) {
  auto set = [fd = socket.native_handle()](int level, int option, int value) {
    setsockopt(fd, level, option, &value, sizeof(value));
  };
  set(SOL_SOCKET, SO_KEEPALIVE, 1);
  set(IPPROTO_TCP, TCP_KEEPIDLE, 120);
  set(IPPROTO_TCP, TCP_KEEPINTVL, 20);
  set(IPPROTO_TCP, TCP_KEEPCNT, 3);
  set(IPPROTO_TCP, TCP_USER_TIMEOUT, 60000);
}

std::string PeerOf(const asio::ip::tcp::socket& socket) {
  asio::error_code ignored;
  return net::FormatAddress(socket.remote_endpoint(ignored));
}

bool WouldBlock(const asio::error_code& error) {
  return error == asio::error::would_block || error == asio::error::try_again;
}

}  // namespace

Connection::Connection(net::Socket socket, Server& server, uint64_t id,
                       std::unique_ptr<Session> session)
    : socket_(std::move(socket)),
      server_(server),
      id_(id),
      peer_(PeerOf(socket_.tcp())),
      plain_(socket_.tls() == nullptr),
      session_(std::move(session)),
      linger_(server.deadlines_, [this] { OnLingered(); }),
      pause_(server.deadlines_, [this] { OnPaused(); }) {
  auto changed = [this] { server_.MarkDirty(*this); };
  if (session_ != nullptr) {
    session_->MoveTo(server.service_, server.deadlines_, changed);
  } else {
    session_ = std::make_unique<Session>(server.options_, server.service_, server.deadlines_,
                                         server.clock_, changed);
    session_->SetPeer(peer_);
  }
}

void Connection::Start() {
  Configure(socket_.tcp());
  server_.MarkDirty(*this);  // our settings go first
  WaitReadable();
}

void Connection::Drain() {
  draining_ = true;
  session_->Shutdown();
  server_.MarkDirty(*this);
}

void Connection::Close(CloseReason reason) {
  if (std::exchange(closed_, true)) return;
  ReportHeld(0);
  linger_.Cancel();
  pause_.Cancel();
  socket_.Close();
  server_.Remove(*this, reason);
}

CloseReason Connection::EndReason() const {
  if (session_->failure() == Failure::kProtocol) return CloseReason::kProtocol;
  if (session_->failure() == Failure::kTimeout) return CloseReason::kTimeout;
  return draining_ ? CloseReason::kDrain : CloseReason::kClient;
}

void Connection::Linger() {
  if (std::exchange(lingering_, true)) return;
  socket_.ShutdownSend();
  CloseSoon();
  WaitReadable();
}

void Connection::CloseSoon() {
  if (linger_.set()) return;
  linger_.Set(server_.clock_.Monotonic() + server_.options_.times.linger);
  server_.WatchDeadlines();
}

void Connection::OnLingered() {
  bool taking =
      lingering_ && net::UnacknowledgedBytes(socket_.tcp()) > 0 && ++lingers_ < kMaxLingers;
  taking ? CloseSoon() : Close(EndReason());
}

// --- To another server.

bool Connection::Moves() {
  Server* home = server_.observer_.HomeOf(id_);
  if (home == nullptr || home == &server_ || writing_ || !session_->needs_no_input()) return false;
  if (session_->at_rest()) return MoveTo(*home), true;
  if (pause_.set()) return true;
  const Clock::Duration now = server_.clock_.Monotonic();
  if (now < stays_until_) return false;
  pause_.Set(now + server_.options_.times.pause);
  server_.WatchDeadlines();
  return true;
}

// A call takes long: the others must not wait for it.
void Connection::OnPaused() {
  stays_until_ = server_.clock_.Monotonic() + kPausesUntilRetry * server_.options_.times.pause;
  server_.MarkDirty(*this);
}

// As another object: the wait for the socket that is cancelled here still comes to this one.
void Connection::MoveTo(Server& home) {
  absl::StatusOr<net::Socket> socket = socket_.MoveTo(home.io_);
  if (!socket.ok()) return Close(CloseReason::kClient);
  closed_ = true;
  pause_.Cancel();
  home.AddSoon(std::make_shared<Connection>(*std::move(socket), home, id_, std::move(session_)));
  server_.Drop(*this);
}

// --- Reading.

void Connection::WaitReadable() {
  if (reading_ || closed_ || session_->queued_frames() >= kMaxQueuedFrames) return;
  reading_ = true;
  socket_.WaitReadable([self = shared_from_this()](const asio::error_code& error) {
    self->reading_ = false;
    if (!error && !self->closed_) self->OnReadable();
  });
}

void Connection::OnReadable() {
  size_t bytes = 0;
  if (!ReadSome(&bytes)) return;
  if (lingering_) return WaitReadable();
  if (!session_->Receive({server_.scratch_.data(), bytes})) return Close(CloseReason::kProtocol);
  // Its Turn goes on reading: what the calls caused comes before a system call for more.
  server_.MarkDirty(*this);
}

bool Connection::ReadSome(size_t* bytes) {
  asio::error_code error;
  *bytes = socket_.ReadSome(server_.scratch_, error);
  server_.observer_.OnReceived(*bytes);
  if (!error) return true;
  if (WouldBlock(error)) {
    WaitReadable();
  } else {
    Close(EndReason());
  }
  return false;
}

// --- Writing.

void Connection::Turn() {
  if (closed_ || lingering_) return;
  if (!writing_) Write();
  if (closed_) return;
  ReportHeld(held());
  if (reported_ > 0 && !server_.observer_.MayHold(reported_)) {
    return Close(CloseReason::kSlowReader);
  }
  if (session_->ended() && output_.empty()) return Linger();
  if (session_->failure() != Failure::kNone) CloseSoon();
  if (!Moves()) WaitReadable();
}

void Connection::Write() {
  while (true) {
    if (output_.empty() && !session_->Send(kWriteBytes, &output_)) {
      return Close(CloseReason::kProtocol);
    }
    if (output_.empty() || !WriteOutput()) return;
  }
}

bool Connection::WriteOutput() {
  asio::error_code error;
  const asio::const_buffer rest(output_.data() + written_, output_.size() - written_);
  size_t n = socket_.WriteSome({&rest, 1}, 0, error);
  if (WouldBlock(error)) {
    WaitWritable();
    return false;
  }
  if (error) {
    Close(CloseReason::kClient);
    return false;
  }
  server_.observer_.OnSent(n);
  written_ += n;
  if (written_ < output_.size()) return true;
  written_ = 0;
  output_.clear();
  if (output_.capacity() > kKeptCapacity) output_.shrink_to_fit();
  return true;
}

void Connection::WaitWritable() {
  writing_ = true;
  socket_.WaitWritable([self = shared_from_this()](const asio::error_code& error) {
    self->writing_ = false;
    if (!error) self->Turn();
  });
}

void Connection::ReportHeld(size_t held) {
  size_t before = std::exchange(reported_, held);
  if (held == before) return;
  server_.observer_.OnHeld(static_cast<int64_t>(held) - static_cast<int64_t>(before));
}

}  // namespace kdb::http2
