#include "pkg/redis/stream_read.h"

#include <fmt/format.h>

#include "pkg/base/status.h"
#include "pkg/redis/arguments.h"

namespace kdb::redis {
namespace {

// Redis refuses what overflows when it adds the time of day. This bound needs no clock.
constexpr int64_t kMostBlockMillis = INT64_MAX - (int64_t{1} << 42);

absl::Status OnlyWithGroup(std::string_view option) {
  return ClientError(fmt::format(
      "ERR The {} option is only supported by XREADGROUP. You called XREAD instead.", option));
}

absl::StatusOr<int64_t> ParseBlockMillis(std::string_view text) {
  const std::optional<int64_t> ms = ParseInteger(text);
  if (!ms) return ClientError("ERR timeout is not an integer or out of range");
  if (*ms < 0) return ClientError("ERR timeout is negative");
  if (*ms > kMostBlockMillis) return ClientError("ERR timeout is out of range");
  return *ms;
}

absl::Status TakeReadOption(Arguments& args, bool with_group, StreamRead& read) {
  if (args.Option("BLOCK", 1)) {
    KDB_ASSIGN_OR_RETURN(read.block_ms, ParseBlockMillis(args.Next()));
  } else if (args.Option("COUNT", 1)) {
    KDB_ASSIGN_OR_RETURN(const int64_t count, args.Integer());
    read.count = count > 0 ? static_cast<uint64_t>(count) : UINT64_MAX;
  } else if (args.Option("GROUP", 2)) {
    if (!with_group) return OnlyWithGroup("GROUP");
    read.group = args.Next();
    read.consumer = args.Next();
  } else if (args.Option("NOACK")) {
    if (!with_group) return OnlyWithGroup("NOACK");
    read.acknowledges = false;
  } else {
    return SyntaxError();
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<StreamRead> ParseStreamRead(ArgSpan args, bool with_group) {
  StreamRead read;
  Arguments rest(args.subspan(1));
  while (!rest.Option("STREAMS", 1)) KDB_RETURN_IF_ERROR(TakeReadOption(rest, with_group, read));
  if (rest.rest().size() % 2 != 0) {
    return ClientError(fmt::format(
        "ERR Unbalanced '{}' list of streams: for each stream key an ID or '{}' must be specified.",
        with_group ? "xreadgroup" : "xread", with_group ? '>' : '$'));
  }
  if (with_group && !read.group) {
    return ClientError("ERR Missing GROUP option for XREADGROUP");
  }
  read.keys = rest.Take(rest.rest().size() / 2);
  read.ids = rest.rest();
  return read;
}

void FindStreamKeys(ArgSpan args, std::vector<int>* positions) {
  Arguments rest(args.subspan(1));
  while (!rest.Option("STREAMS", 1)) {
    if (rest.Option("BLOCK", 1) || rest.Option("COUNT", 1)) {
      rest.Take(1);
    } else if (rest.Option("GROUP", 2)) {
      rest.Take(2);
    } else if (!rest.Option("NOACK")) {
      return;
    }
  }
  const size_t left = rest.rest().size();
  if (left % 2 != 0) return;
  for (size_t i = 0; i < left / 2; ++i)
    positions->push_back(static_cast<int>(args.size() - left + i));
}

}  // namespace kdb::redis
