// TLS on a non-blocking socket, with calls that behave like recv and send.
#pragma once

#include <sys/uio.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/tls/credentials.h"

struct bio_st;
struct ssl_st;

namespace kdb::tls {

// Not thread-safe, except that buffered() may run beside Write. It does not own the socket.
class Stream {
 public:
  enum class State : uint8_t {
    kOk,
    kWantRead,
    kWantWrite,
    kEnd,     // the peer has closed its side
    kBroken,  // error() says why
  };
  struct Result {
    size_t bytes = 0;  // above 0 only with kOk
    State state = State::kOk;
  };

  // With `http2`, it selects the application protocol h2 if the client offers that.
  static std::unique_ptr<Stream> Accept(std::shared_ptr<const Credentials> credentials, int fd,
                                        bool http2 = false);
  // `preface` is sent in plain text before the handshake. The server's certificate must name
  // `host`, unless that is empty.
  static std::unique_ptr<Stream> Connect(std::shared_ptr<const Credentials> credentials, int fd,
                                         std::string_view preface, const std::string& host = "");
  ~Stream();
  Stream(const Stream&) = delete;
  Stream& operator=(const Stream&) = delete;

  // Call it until it returns kOk or kBroken. The calls below need kOk.
  State Handshake();

  Result Read(std::span<char> space);
  // The next Read has something to return, even if the socket never becomes readable.
  bool buffered() const { return buffered_; }
  // Bytes count as written once the socket has taken them. After kWantWrite, the next call must
  // start with the same bytes. `flags` are those of send.
  Result Write(std::span<const iovec> pieces, int flags = 0);
  // Sends close_notify if the socket takes it now. Nothing can be written afterwards.
  void Shutdown();
  const std::string& error() const { return error_; }

  // For Use::kCluster. Returns PERMISSION_DENIED if the peer has no role in this domain.
  absl::StatusOr<Role> PeerRole() const;
  const Identity& identity() const { return context_->identity(); }
  // Verifies the peer again if the trusted authorities have changed.
  absl::Status CheckTrust();

  // OpenSSL's callback for ALPN.
  static int SelectProtocol(ssl_st* ssl, const unsigned char** chosen, unsigned char* chosen_size,
                            const unsigned char* offered, unsigned offered_size, void* unused);

 private:
  Stream(std::shared_ptr<const Credentials> credentials, int fd);

  static bio_st* NewBio(Stream& stream);
  int Receive(bio_st* bio, char* data, int size);
  State Flush(int flags);
  bool Seal(std::span<const iovec> pieces);
  State Failure();
  State Break(std::string why);

  const std::shared_ptr<const Credentials> credentials_;
  std::shared_ptr<const Context> context_;  // the last one that verified the peer
  ssl_st* const ssl_;
  const int fd_;
  bool http2_ = false;

  int receives_left_ = 0;  // system calls that the current call may still make
  bool starved_ = false;   // the current call found no more input
  bool eof_ = false;
  bool buffered_ = false;
  State input_state_ = State::kOk;  // kEnd or kBroken for good

  std::string output_;  // ciphertext
  size_t flushed_ = 0;  // of output_
  size_t sealed_ = 0;   // plaintext that is in output_
  bool shut_down_ = false;
  std::string error_;
};

}  // namespace kdb::tls
