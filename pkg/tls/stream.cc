#include "pkg/tls/stream.h"

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <system_error>
#include <utility>

#include "pkg/base/check.h"
#include "pkg/base/free_memory.h"
#include "pkg/tls/openssl.h"

namespace kdb::tls {
namespace {

constexpr size_t kRecordBytes = 16 << 10;
constexpr size_t kSealBytes = 4 * kRecordBytes;  // for one send
// Stops a peer that provokes alerts and never reads them.
constexpr size_t kMaxOutputBytes = 1 << 20;
// Stops a peer that sends records without data from keeping the thread.
constexpr int kMaxReceives = 8;

Stream& StreamOf(BIO* bio) { return *static_cast<Stream*>(BIO_get_data(bio)); }

}  // namespace

Stream::Stream(std::shared_ptr<const Credentials> credentials, int fd)
    : credentials_(std::move(credentials)),
      context_(credentials_->current()),
      ssl_(SSL_new(context_->native())),
      fd_(fd) {
  KDB_CHECK(ssl_ != nullptr, "{}", TakeError());
  BIO* bio = NewBio(*this);
  SSL_set_bio(ssl_, bio, bio);
  SSL_set_app_data(ssl_, this);
}

Stream::~Stream() { SSL_free(ssl_); }

std::unique_ptr<Stream> Stream::Accept(std::shared_ptr<const Credentials> credentials, int fd,
                                       bool http2) {
  std::unique_ptr<Stream> stream(new Stream(std::move(credentials), fd));
  stream->http2_ = http2;
  SSL_set_accept_state(stream->ssl_);
  return stream;
}

std::unique_ptr<Stream> Stream::Connect(std::shared_ptr<const Credentials> credentials, int fd,
                                        std::string_view preface, const std::string& host) {
  std::unique_ptr<Stream> stream(new Stream(std::move(credentials), fd));
  stream->output_ = preface;
  SSL* ssl = stream->ssl_;
  SSL_set_connect_state(ssl);
  if (!host.empty() && X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host.c_str()) != 1 &&
      (SSL_set1_host(ssl, host.c_str()) != 1 || SSL_set_tlsext_host_name(ssl, host.c_str()) != 1)) {
    stream->input_state_ = stream->Break("the host name is not valid");
  }
  return stream;
}

// Reads go to the socket. Writes collect in output_, so that one send carries several records.
BIO* Stream::NewBio(Stream& stream) {
  static const BIO_METHOD* const kMethod = [] {
    BIO_METHOD* method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "kdb");
    KDB_CHECK(method != nullptr);
    BIO_meth_set_read(method, [](BIO* bio, char* data, int size) {
      return StreamOf(bio).Receive(bio, data, size);
    });
    BIO_meth_set_write(method, [](BIO* bio, const char* data, int size) {
      std::string& output = StreamOf(bio).output_;
      BIO_clear_retry_flags(bio);
      if (output.size() > kMaxOutputBytes) return -1;
      output.append(data, static_cast<size_t>(size));
      return size;
    });
    BIO_meth_set_ctrl(method, [](BIO* bio, int command, long, void*) -> long {
      return command == BIO_CTRL_FLUSH || (command == BIO_CTRL_EOF && StreamOf(bio).eof_) ? 1 : 0;
    });
    return method;
  }();
  BIO* bio = BIO_new(kMethod);
  KDB_CHECK(bio != nullptr);
  BIO_set_data(bio, &stream);
  BIO_set_init(bio, 1);
  return bio;
}

int Stream::Receive(BIO* bio, char* data, int size) {
  BIO_clear_retry_flags(bio);
  if (receives_left_ > 0) {
    const auto n = static_cast<int>(::recv(fd_, data, static_cast<size_t>(size), MSG_DONTWAIT));
    // After a short read the socket is empty, and another system call would only say so.
    receives_left_ = n < size ? 0 : receives_left_ - 1;
    eof_ = n == 0;
    if (n >= 0) return n;
    if (errno != EAGAIN && errno != EINTR) {
      Break(std::generic_category().message(errno));
      return -1;
    }
  }
  starved_ = true;
  BIO_set_retry_read(bio);
  return -1;
}

int Stream::SelectProtocol(SSL* ssl, const unsigned char** chosen, unsigned char* chosen_size,
                           const unsigned char* offered, unsigned offered_size, void* /*unused*/) {
  if (!static_cast<Stream*>(SSL_get_app_data(ssl))->http2_) return SSL_TLSEXT_ERR_NOACK;
  // Each name follows its length. OpenSSL has checked the lengths.
  for (unsigned at = 0; at < offered_size; at += 1u + offered[at]) {
    if (offered[at] != 2 || std::memcmp(offered + at + 1, "h2", 2) != 0) continue;
    *chosen = offered + at + 1;
    *chosen_size = 2;
    return SSL_TLSEXT_ERR_OK;
  }
  return SSL_TLSEXT_ERR_ALERT_FATAL;
}

Stream::State Stream::Handshake() {
  if (input_state_ != State::kOk) return input_state_;
  ERR_clear_error();
  receives_left_ = kMaxReceives;
  starved_ = false;
  const bool done = SSL_do_handshake(ssl_) == 1;
  if (!done && !starved_) {
    return Failure() == State::kEnd ? Break("the peer closed the connection") : State::kBroken;
  }
  buffered_ = done && SSL_has_pending(ssl_) == 1;
  const State flushed = Flush(0);
  return flushed != State::kOk || done ? flushed : State::kWantRead;
}

Stream::Result Stream::Read(std::span<char> space) {
  size_t have = 0;
  receives_left_ = kMaxReceives;
  starved_ = false;
  while (input_state_ == State::kOk && !starved_ && have < space.size() &&
         (receives_left_ > 0 || SSL_has_pending(ssl_) == 1)) {
    size_t n = 0;
    if (SSL_read_ex(ssl_, space.data() + have, space.size() - have, &n) == 1) {
      have += n;
    } else if (!starved_) {
      input_state_ = Failure();
    }
  }
  // OpenSSL refuses a renegotiation with an alert, and the peer waits for it. If the socket is
  // full, the next Write sends it.
  if (input_state_ == State::kOk && sealed_ == 0 && !output_.empty() &&
      Flush(0) == State::kBroken) {
    input_state_ = State::kBroken;
  }
  buffered_ = input_state_ != State::kOk || (!starved_ && SSL_has_pending(ssl_) == 1);
  if (have > 0) return {have};
  return {0, input_state_ == State::kOk ? State::kWantRead : input_state_};
}

Stream::Result Stream::Write(std::span<const iovec> pieces, int flags) {
  if (!error_.empty() || (sealed_ == 0 && !Seal(pieces))) return {0, State::kBroken};
  const State state = Flush(flags);
  return {state == State::kOk ? std::exchange(sealed_, 0) : 0, state};
}

// Joins small pieces into full records: each record costs a tag, and a call of the cipher.
bool Stream::Seal(std::span<const iovec> pieces) {
  // NOLINTNEXTLINE(cppcoreguidelines-pro-type-member-init): only the filled part is read
  std::array<char, kRecordBytes> record;
  size_t filled = 0;
  auto seal = [this](const char* data, size_t size) {
    size_t n = 0;
    if (size > 0 && SSL_write_ex(ssl_, data, size, &n) != 1) Break(TakeError());
    sealed_ += n;
  };
  for (const iovec& piece : pieces) {
    std::string_view rest(static_cast<const char*>(piece.iov_base), piece.iov_len);
    while (!rest.empty() && sealed_ < kSealBytes && error_.empty()) {
      const size_t n = std::min(rest.size(), kRecordBytes - filled);
      if (n == kRecordBytes) {
        seal(rest.data(), n);
      } else {
        filled += rest.copy(record.data() + filled, n);
        if (filled == kRecordBytes) seal(record.data(), std::exchange(filled, 0));
      }
      rest.remove_prefix(n);
    }
  }
  seal(record.data(), filled);
  return error_.empty();
}

Stream::State Stream::Flush(int flags) {
  while (flushed_ < output_.size()) {
    const ssize_t n = ::send(fd_, output_.data() + flushed_, output_.size() - flushed_,
                             flags | MSG_NOSIGNAL | MSG_DONTWAIT);
    if (n < 0 && errno == EAGAIN) return State::kWantWrite;
    if (n < 0 && errno != EINTR) return Break(std::generic_category().message(errno));
    if (n > 0) flushed_ += static_cast<size_t>(n);
  }
  flushed_ = 0;
  output_.clear();
  if (context_->use() == Use::kClients) FreeCapacity(output_);
  return State::kOk;
}

void Stream::Shutdown() {
  if (std::exchange(shut_down_, true) || !error_.empty() || sealed_ > 0) return;
  if (SSL_shutdown(ssl_) < 0) ERR_clear_error();  // it is still in its handshake
  Flush(0);
}

// Classifies an OpenSSL call that failed for another reason than missing input.
Stream::State Stream::Failure() {
  if (error_.empty() && ERR_peek_error() == 0 &&
      (eof_ || (SSL_get_shutdown(ssl_) & SSL_RECEIVED_SHUTDOWN) != 0)) {
    return State::kEnd;
  }
  const long verified = SSL_get_verify_result(ssl_);
  const bool plain = ERR_GET_REASON(ERR_peek_error()) == SSL_R_WRONG_VERSION_NUMBER;
  std::string why = TakeError();
  if (verified != X509_V_OK)
    why = fmt::format("{}: {}", why, X509_verify_cert_error_string(verified));
  Break(plain ? "the peer does not speak TLS" : std::move(why));
  Flush(0);  // the alert tells the peer why
  return State::kBroken;
}

Stream::State Stream::Break(std::string why) {
  if (error_.empty()) error_ = std::move(why);
  return State::kBroken;
}

absl::StatusOr<Role> Stream::PeerRole() const {
  const X509* peer = SSL_get0_peer_certificate(ssl_);
  return context_->RoleOf(peer == nullptr ? std::vector<std::string>() : UrisOf(*peer));
}

absl::Status Stream::CheckTrust() {
  std::shared_ptr<const Context> current = credentials_->current();
  if (current == context_) return absl::OkStatus();
  X509* peer = SSL_get0_peer_certificate(ssl_);
  if (peer != nullptr && current->pem().authorities != context_->pem().authorities) {
    // Dates are ignored: a connection may outlive the certificate that it was opened with.
    const auto chain = VerifyChain(*SSL_CTX_get_cert_store(current->native()), *peer,
                                   SSL_get_peer_cert_chain(ssl_), X509_PURPOSE_ANY, 0);
    if (!chain.ok()) return absl::UnauthenticatedError("its CA is no longer trusted");
  }
  context_ = std::move(current);
  return absl::OkStatus();
}

}  // namespace kdb::tls
