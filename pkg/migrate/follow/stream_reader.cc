#include "pkg/migrate/follow/stream_reader.h"

#include <fmt/format.h>

#include <string_view>
#include <utility>

#include "pkg/base/status.h"
#include "pkg/migrate/follow/write.h"
#include "pkg/redis/ascii.h"
#include "pkg/resp/integer.h"
#include "pkg/wire/limits.h"

namespace kdb::migrate::follow {
namespace {

constexpr size_t kLargeCommandBytes = 1 << 20;

resp::RequestParser NewStreamParser(size_t max_argument_bytes) {
  return resp::RequestParser(
      {.max_bulk_bytes = max_argument_bytes, .max_request_bytes = wire::kMaxRequestBytes});
}

}  // namespace

StreamReader::StreamReader(Spool& spool, const Position& start, size_t max_argument_bytes)
    : spool_(spool),
      max_argument_bytes_(max_argument_bytes),
      parser_(NewStreamParser(max_argument_bytes)),
      offset_(start.offset),
      database_(start.database) {}

void StreamReader::Trim() {
  buffer_.erase(0, consumed_);
  if (std::exchange(consumed_, 0) <= kLargeCommandBytes) return;
  buffer_.shrink_to_fit();
  parser_ = NewStreamParser(max_argument_bytes_);  // frees its list of arguments
}

absl::StatusOr<bool> StreamReader::ParseOne() {
  using Outcome = resp::RequestParser::Outcome;
  while (true) {
    const std::string_view rest = std::string_view(buffer_).substr(consumed_);
    const Outcome outcome = parser_.Parse(rest);
    if (outcome == Outcome::kRequest) {
      consumed_ += parser_.consumed();
      offset_ += static_cast<int64_t>(parser_.consumed());
      return true;
    }
    if (outcome == Outcome::kError) {
      return absl::DataLossError(fmt::format("cannot read {} of the source, at offset {}: {}",
                                             NameRequest(rest, database_), offset_,
                                             parser_.error()));
    }
    if (outcome == Outcome::kTooLarge || parser_.drops()) {
      return absl::FailedPreconditionError(fmt::format(
          "the source sent {}, which is too large for max-bulk ({} bytes) or max-request; raise "
          "them on the proxy, up to {} MiB, or delete the key and pass --restart",
          NameRequest(rest, database_), max_argument_bytes_, wire::kMaxRequestBytes >> 20));
    }
    Trim();
    // Growing in steps would leave copies in the heap. Pages that stay untouched cost no memory.
    if (buffer_.size() > kLargeCommandBytes)
      buffer_.reserve(wire::kMaxRequestBytes + kLargeCommandBytes);
    KDB_ASSIGN_OR_RETURN(const bool has_more, spool_.Take(buffer_));
    if (!has_more) return false;
  }
}

absl::StatusOr<Args> StreamReader::Next(int64_t end) {
  while (offset_ < end) {
    KDB_ASSIGN_OR_RETURN(const bool is_whole, ParseOne());
    if (!is_whole) break;
    const Args args = parser_.args();
    if (args.size() == 2 && redis::EqualsIgnoreCase(args[0], "select")) {
      database_ = resp::ParseInteger(args[1]).value_or(-1);
    } else if (!ChangesNoData(args)) {
      return args;
    }
  }
  return Args();
}

}  // namespace kdb::migrate::follow
