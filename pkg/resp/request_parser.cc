#include "pkg/resp/request_parser.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "pkg/resp/inline_args.h"
#include "pkg/resp/integer.h"

namespace kdb::resp {
namespace {

// What a parser keeps from one request to the next.
constexpr size_t kKeptArguments = 64;
constexpr size_t kKeptUnquotedBytes = 1024;
constexpr int64_t kMaxArguments = INT32_MAX;  // as in Redis; the bytes of a request bound them
constexpr int64_t kMaxArgumentsBeforeAuth = 10;
constexpr int64_t kMaxBulkBeforeAuth = 16 << 10;

template <typename T>
void ClearAndShrink(std::vector<T>* v) {
  if (v->capacity() > kKeptArguments) {
    std::vector<T>().swap(*v);
  } else {
    v->clear();
  }
}

// ParseInteger for the short, plain numbers of nearly every header; -1 when it is not one of those.
int64_t ParseShortCount(std::string_view digits) {
  if (digits.empty() || digits.size() > 9 || (digits[0] == '0' && digits.size() > 1)) return -1;
  int64_t value = 0;
  for (const char c : digits) {
    if (c < '0' || c > '9') return -1;
    value = value * 10 + (c - '0');
  }
  return value;
}

std::optional<int64_t> ParseCount(std::string_view digits) {
  const int64_t value = ParseShortCount(digits);
  return value >= 0 ? value : ParseInteger(digits);
}

}  // namespace

RequestParser::RequestParser(const RequestLimits& limits) : limits_(limits) {}

RequestParser::Outcome RequestParser::Parse(std::string_view input) {
  if (failed_) return Outcome::kError;
  if (!started_) StartRequest();
  consumed_ = bytes_wanted_ = 0;
  if (input.empty()) return Outcome::kNeedMore;
  if (over_limit_ != Limit::kNone) return DropMultiBulk(input);
  return input[0] == '*' ? ParseMultiBulk(input) : ParseInline(input);
}

void RequestParser::StartRequest() {
  started_ = true;
  interrupted_ = false;
  ClearAndShrink(&args_);
  if (unquoted_.capacity() > kKeptUnquotedBytes) std::string().swap(unquoted_);
  position_ = scanned_ = 0;
  arguments_left_ = bulk_bytes_ = -1;
  over_limit_ = Limit::kNone;
  dropped_bytes_ = 0;
}

RequestParser::Outcome RequestParser::ParseInline(std::string_view input) {
  // The newline may be the byte behind the limit, as in Redis.
  const std::string_view window = input.substr(0, limits_.max_inline_bytes + 1);
  // A TLS handshake may have no newline, and then both sides would wait for each other.
  if (window.starts_with("\x16\x03"))
    return FailRequest("Protocol error: unexpected TLS handshake");
  const size_t newline = window.find('\n', scanned_);
  if (newline == window.npos) {
    if (input.size() > limits_.max_inline_bytes) {
      return FailRequest("Protocol error: too big inline request");
    }
    scanned_ = input.size();
    return NeedMore(0);
  }
  std::string_view line = input.substr(0, newline);
  if (line.ends_with('\r')) line.remove_suffix(1);
  if (!SplitInline(line, &unquoted_, &args_)) {
    return FailRequest("Protocol error: unbalanced quotes in request");
  }
  return Finish(Outcome::kRequest, newline + 1);
}

RequestParser::Outcome RequestParser::ParseMultiBulk(std::string_view input) {
  if (arguments_left_ < 0) {
    const Step step = ReadArgumentCount(input);
    if (step != Step::kDone) return step == Step::kFailed ? Outcome::kError : NeedMore(0);
  }
  for (; arguments_left_ > 0; --arguments_left_) {
    if (bulk_bytes_ < 0) {
      const Step step = ReadBulkLength(input);
      if (step != Step::kDone) return step == Step::kFailed ? Outcome::kError : NeedMore(0);
      if (over_limit_ != Limit::kNone) return DropMultiBulk(input);
    }
    const size_t size = static_cast<size_t>(bulk_bytes_);
    const size_t end = position_ + size + 2;
    if (input.size() < end) return NeedMore(end);
    if (!interrupted_) args_.push_back(input.substr(position_, size));
    position_ = scanned_ = end;
    bulk_bytes_ = -1;
  }
  if (interrupted_) CollectArguments(input);
  return Finish(Outcome::kRequest, position_);
}

// Those of a request that came in pieces. Its headers were judged as they came.
void RequestParser::CollectArguments(std::string_view input) {
  args_.reserve(static_cast<size_t>(arguments_));
  for (size_t at = input.find('\r') + 2; at < position_;) {
    const size_t end = input.find('\r', at);
    const auto size = static_cast<size_t>(*ParseCount(input.substr(at + 1, end - at - 1)));
    args_.push_back(input.substr(end + 2, size));
    at = end + 2 + size + 2;
  }
}

// A client that writes all before it reads learns why only if all is read.
RequestParser::Outcome RequestParser::DropMultiBulk(std::string_view input) {
  ClearAndShrink(&args_);
  while (arguments_left_ > 0) {
    if (bulk_bytes_ < 0) {
      const Step step = ReadBulkLength(input);
      if (step == Step::kFailed) return Outcome::kError;
      if (step == Step::kNeedMore) break;
    }
    const size_t taken = std::min(static_cast<size_t>(bulk_bytes_), input.size() - position_);
    position_ += taken;
    scanned_ = position_;
    bulk_bytes_ -= static_cast<int64_t>(taken);
    if (bulk_bytes_ > 0) break;
    bulk_bytes_ = -1;
    --arguments_left_;
  }
  dropped_bytes_ += position_;
  if (arguments_left_ > 0) {
    consumed_ = std::exchange(position_, 0);
    scanned_ -= consumed_;
    return NeedMore(0);
  }
  const bool bulk = over_limit_ == Limit::kBulk;
  error_ = fmt::format(
      "ERR {} of {} bytes exceeds the limit of {} bytes (setting {}); the command was not "
      "executed",
      bulk ? "an argument" : "a command", bulk ? refused_bulk_bytes_ : dropped_bytes_,
      bulk ? limits_.max_bulk_bytes : limits_.max_request_bytes, bulk ? "max-bulk" : "max-request");
  return Finish(Outcome::kTooLarge, position_);
}

RequestParser::Step RequestParser::ReadArgumentCount(std::string_view input) {
  std::string_view line;
  size_t next;
  const Step step = ReadLine(input, "Protocol error: too big mbulk count string", &line, &next);
  if (step != Step::kDone) return step;
  const std::optional<int64_t> count = ParseCount(line.substr(1));
  if (!count || *count > kMaxArguments) return Fail("Protocol error: invalid multibulk length");
  if (!authenticated_ && *count > kMaxArgumentsBeforeAuth) {
    return Fail("Protocol error: unauthenticated multibulk length");
  }
  arguments_ = arguments_left_ = std::max<int64_t>(*count, 0);
  position_ = scanned_ = next;
  return Step::kDone;
}

RequestParser::Step RequestParser::ReadBulkLength(std::string_view input) {
  std::string_view line;
  size_t next;
  const Step step = ReadLine(input, "Protocol error: too big bulk count string", &line, &next);
  if (step != Step::kDone) return step;
  const char kind = input[position_];
  if (kind != '$') return Fail(fmt::format("Protocol error: expected '$', got '{}'", kind));
  const std::optional<int64_t> length = ParseCount(line.substr(1));
  if (!length || *length < 0 || static_cast<uint64_t>(*length) > limits_.max_dropped_bytes) {
    return Fail("Protocol error: invalid bulk length");
  }
  if (!authenticated_ && *length > kMaxBulkBeforeAuth) {
    return Fail("Protocol error: unauthenticated bulk length");
  }
  const size_t size = static_cast<size_t>(*length);
  const size_t request = dropped_bytes_ + next + size + 2;
  if (request > limits_.max_dropped_bytes) {
    return Fail(
        fmt::format("Protocol error: a command of more than {} bytes", limits_.max_dropped_bytes));
  }
  if (over_limit_ == Limit::kNone && size > limits_.max_bulk_bytes) {
    over_limit_ = Limit::kBulk;
    refused_bulk_bytes_ = size;
  } else if (over_limit_ == Limit::kNone && request > limits_.max_request_bytes) {
    over_limit_ = Limit::kRequest;
  }
  bulk_bytes_ = over_limit_ == Limit::kNone ? *length : *length + 2;
  position_ = scanned_ = next;
  return Step::kDone;
}

RequestParser::Step RequestParser::ReadLine(std::string_view input, const char* too_long,
                                            std::string_view* line, size_t* next) {
  // Headers are a few bytes: a plain loop finds their CR sooner than memchr would begin.
  const size_t limit = std::min(input.size(), position_ + limits_.max_inline_bytes + 1);
  size_t end = scanned_;
  while (end < limit && input[end] != '\r') ++end;
  scanned_ = end;
  if (end == limit) {
    return input.size() - position_ > limits_.max_inline_bytes ? Fail(too_long) : Step::kNeedMore;
  }
  if (end + 1 == input.size()) return Step::kNeedMore;
  *line = input.substr(position_, end - position_);
  *next = end + 2;
  return Step::kDone;
}

RequestParser::Outcome RequestParser::Finish(Outcome outcome, size_t consumed) {
  consumed_ = consumed;
  bytes_wanted_ = 0;
  started_ = false;
  return outcome;
}

RequestParser::Outcome RequestParser::NeedMore(size_t bytes_wanted) {
  interrupted_ = true;
  ClearAndShrink(&args_);
  bytes_wanted_ = bytes_wanted;
  return Outcome::kNeedMore;
}

RequestParser::Step RequestParser::Fail(std::string_view message) {
  FailRequest(message);
  return Step::kFailed;
}

RequestParser::Outcome RequestParser::FailRequest(std::string_view message) {
  failed_ = true;
  error_ = fmt::format("ERR {}", message);
  bytes_wanted_ = 0;
  return Outcome::kError;
}

}  // namespace kdb::resp
