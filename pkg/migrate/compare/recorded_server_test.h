// For tests: a server that sends given bytes, whatever the requests are.
#pragma once

#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "pkg/migrate/compare/server.h"

namespace kdb::migrate::compare {

// Each piece arrives by itself. The connection ends after the last one.
using RecordedPieces = std::deque<std::string>;

inline RecordedPieces CutInto(size_t piece_bytes, std::string_view bytes) {
  RecordedPieces pieces;
  for (; !bytes.empty(); bytes.remove_prefix(pieces.back().size())) {
    pieces.emplace_back(bytes.substr(0, piece_bytes));
  }
  return pieces;
}

class RecordedConnection final : public client::Connection {
 public:
  explicit RecordedConnection(RecordedPieces pieces) : pieces_(std::move(pieces)) {}

  absl::Status Send(std::string_view /*bytes*/) override { return absl::OkStatus(); }
  absl::Status Receive(std::string* bytes) override {
    if (pieces_.empty()) return absl::UnavailableError("the server closed the connection");
    bytes->append(pieces_.front());
    pieces_.pop_front();
    return absl::OkStatus();
  }

 private:
  RecordedPieces pieces_;
};

// Every address leads to a new connection with these pieces.
inline Access RecordedAccess(const RecordedPieces& pieces) {
  Access access;
  access.side = "source";
  access.dial = [pieces](const std::string& /*address*/) -> std::unique_ptr<client::Connection> {
    return std::make_unique<RecordedConnection>(pieces);
  };
  return access;
}

inline std::string RecordedBulk(const std::string& text) {
  return "$" + std::to_string(text.size()) + "\r\n" + text + "\r\n";
}

}  // namespace kdb::migrate::compare
