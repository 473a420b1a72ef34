// Incremental parser of client requests: RESP arrays of bulk strings and inline commands (Redis
// protocol specification). No sockets, no copies: arguments are views into the caller's buffer.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace kdb::resp {

struct RequestLimits {
  size_t max_bulk_bytes = 16 << 20;
  size_t max_request_bytes = 32 << 20;  // one command with all its arguments, as it was sent
  // A request over one of these limits is read to its end, and dropped, if it is no larger than
  // this: the largest argument that Redis takes by default.
  size_t max_dropped_bytes = 512 << 20;
  size_t max_inline_bytes = 64 << 10;  // as in Redis
};

using Args = std::vector<std::string_view>;

// Parses one request after another. The caller keeps unread bytes contiguous: it calls Parse with
// all bytes since the end of the last request, and again with the same bytes plus more after
// kNeedMore. Progress within an unfinished request is remembered, so a request of n bytes that
// arrives in pieces costs O(n). As lenient as Redis: the CR LF behind a bulk is skipped unseen.
//
// Arguments take 16 bytes each, beside the input, from the end of their request until the next
// Parse; an unfinished request takes nothing. Call Parse also when nothing is left: an idle parser
// then keeps less than 4 KiB. Not thread-safe.
class RequestParser {
 public:
  // consumed() bytes are done with: the caller drops them.
  enum class Outcome {
    kRequest,   // args() is set (may be empty: a bare newline, to be ignored)
    kTooLarge,  // a whole request over a limit; error() is the reply's text, and names the limit
    kNeedMore,  // consumed() is 0, except within a request over a limit
    kError,     // error() is the reply's text; the connection must be closed after it is sent
  };

  explicit RequestParser(const RequestLimits& limits);

  // Whether the client has shown its password, if one is needed: until then requests are small, as
  // in Redis. From the next Parse on.
  void set_authenticated(bool authenticated) { authenticated_ = authenticated; }
  Outcome Parse(std::string_view input);
  // Into the input of the last Parse, or into the parser for quoted inline arguments: valid until
  // the next Parse.
  const Args& args() const { return args_; }
  // Within a request over a limit: no other parser could tell the rest of it from commands.
  bool drops() const { return started_ && over_limit_ != Limit::kNone; }
  // As many as the unfinished request has announced; 0 when not known.
  size_t arguments_wanted() const {
    return started_ && arguments_left_ >= 0 ? static_cast<size_t>(arguments_) : 0;
  }
  size_t consumed() const { return consumed_; }
  // With the leading "ERR ", without CRLF; protocol errors as Redis words them. After kError every
  // later Parse fails.
  const std::string& error() const { return error_; }
  // Bytes that the unfinished request is known to need in all, 0 when not known: for sizing the
  // buffer.
  size_t bytes_wanted() const { return bytes_wanted_; }

 private:
  enum class Step { kDone, kNeedMore, kFailed };

  void StartRequest();
  Outcome ParseInline(std::string_view input);
  Outcome ParseMultiBulk(std::string_view input);
  Step ReadArgumentCount(std::string_view input);
  // Sets bulk_bytes_, and over_limit_ when a limit is exceeded.
  Step ReadBulkLength(std::string_view input);
  // The line at position_, without CR LF, and *next behind it; remembers how far it has looked for
  // the CR.
  Step ReadLine(std::string_view input, const char* too_long, std::string_view* line, size_t* next);
  void CollectArguments(std::string_view input);
  Outcome DropMultiBulk(std::string_view input);
  Outcome Finish(Outcome outcome, size_t consumed);
  Outcome NeedMore(size_t bytes_wanted);
  Step Fail(std::string_view message);
  Outcome FailRequest(std::string_view message);

  enum class Limit : uint8_t { kNone, kBulk, kRequest };

  RequestLimits limits_;
  bool authenticated_ = true;
  Args args_;
  size_t consumed_ = 0;
  bool failed_ = false;
  std::string error_;
  size_t bytes_wanted_ = 0;
  std::string unquoted_;  // inline arguments that had quotes

  // Within an unfinished request. Offsets, since the caller's buffer may move.
  bool started_ = false;
  bool interrupted_ = false;     // it came in pieces: its arguments are collected at its end
  size_t position_ = 0;          // of the first byte that is not parsed
  size_t scanned_ = 0;           // no line ends before this
  int64_t arguments_ = 0;        // as announced
  int64_t arguments_left_ = -1;  // -1: the count is not read yet
  int64_t bulk_bytes_ = -1;      // -1: the bulk's length is not read yet

  // Within one over a limit, which is dropped as it comes: then bulk_bytes_ are those that are left
  // of the bulk, with its CR LF.
  Limit over_limit_ = Limit::kNone;
  size_t refused_bulk_bytes_ = 0;
  size_t dropped_bytes_ = 0;  // of the request, by earlier calls
};

}  // namespace kdb::resp
