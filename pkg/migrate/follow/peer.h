// A connection to a source or to the proxy that reconnects after an error.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "pkg/migrate/compare/server.h"

namespace kdb::migrate::follow {

using compare::Access;
using compare::Answer;
using Args = std::span<const std::string_view>;
using Words = std::initializer_list<std::string_view>;

std::string Encode(Words words);

// It never sends a command twice. An error closes the connection, and the next Send opens one and
// logs in. Errors name the server. Not thread-safe.
class Peer {
 public:
  // `access` outlives it. Each new connection selects `database`.
  Peer(std::string address, const Access& access, uint8_t database = 0)
      : address_(std::move(address)), access_(access), database_(database) {}

  uint8_t database() const { return database_; }

  const std::string& address() const { return address_; }
  void MoveTo(const std::string& address);
  void Close();
  // Gives the open connection away. No reply may be due.
  std::unique_ptr<client::Connection> Detach();

  absl::Status Send(std::string_view bytes);
  // Returns every error reply.
  absl::StatusOr<Answer> NextAsItIs();
  // A temporary error reply becomes UNAVAILABLE. Other error replies are returned.
  absl::StatusOr<Answer> NextOrError();
  // Other error replies become FAILED_PRECONDITION here. `command` is for the message.
  absl::StatusOr<Answer> Next(std::string_view command);
  absl::StatusOr<Answer> CallOrError(Words words);
  absl::StatusOr<Answer> Call(Words words);
  // For a reply that is larger or deeper than usual.
  absl::StatusOr<Answer> Call(Words words, const compare::Keep& keep);

 private:
  static constexpr compare::Keep kUsual{
      .string_bytes = 1 << 20, .total_bytes = 2 << 20, .depth = 1};

  absl::Status LogIn();
  absl::Status Open();
  absl::Status Fail(const absl::Status& cause);

  std::string address_;
  const Access& access_;
  uint8_t database_;
  std::unique_ptr<client::Connection> connection_;
  std::unique_ptr<compare::AnswerReader> reader_;
  compare::Keep keep_ = kUsual;
};

}  // namespace kdb::migrate::follow
