#include "pkg/redis/stream_id.h"

#include <fmt/format.h>

#include <charconv>

#include "pkg/base/status.h"
#include "pkg/redis/parse.h"

namespace kdb::redis {
namespace {

bool ParseIdPart(std::string_view text, uint64_t* number) {
  const char* end = text.data() + text.size();
  const std::from_chars_result result = std::from_chars(text.data(), end, *number);
  return result.ec == std::errc() && result.ptr == end;
}

absl::StatusOr<StreamId> ParseIntervalEnd(std::string_view text, bool first) {
  const uint64_t sequence = first ? 0 : UINT64_MAX;
  if (!text.starts_with('(')) return ParseStreamBound(text, sequence);
  KDB_ASSIGN_OR_RETURN(const StreamId outside, ParseStreamId(text.substr(1), sequence));
  if (const std::optional<StreamId> id = first ? outside.Next() : outside.Previous()) return *id;
  return ClientError(fmt::format("ERR invalid {} ID for the interval", first ? "start" : "end"));
}

}  // namespace

std::optional<StreamId> StreamId::Next() const {
  if (*this == kMaxStreamId) return std::nullopt;
  return sequence == UINT64_MAX ? StreamId{ms + 1, 0} : StreamId{ms, sequence + 1};
}

std::optional<StreamId> StreamId::Previous() const {
  if (*this == StreamId{}) return std::nullopt;
  return sequence == 0 ? StreamId{ms - 1, UINT64_MAX} : StreamId{ms, sequence - 1};
}

std::string StreamId::ToString() const { return fmt::format("{}-{}", ms, sequence); }

absl::StatusOr<StreamId> ParseStreamId(std::string_view text, uint64_t sequence) {
  StreamId id{0, sequence};
  const size_t dash = text.find('-');
  if (ParseIdPart(text.substr(0, dash), &id.ms) &&
      (dash == std::string_view::npos || ParseIdPart(text.substr(dash + 1), &id.sequence))) {
    return id;
  }
  return ClientError("ERR Invalid stream ID specified as stream command argument");
}

absl::StatusOr<StreamId> ParseStreamBound(std::string_view text, uint64_t sequence) {
  if (text == "-") return StreamId{};
  if (text == "+") return kMaxStreamId;
  return ParseStreamId(text, sequence);
}

absl::StatusOr<StreamInterval> ParseStreamInterval(std::string_view first, std::string_view last) {
  StreamInterval interval;
  KDB_ASSIGN_OR_RETURN(interval.first, ParseIntervalEnd(first, /*first=*/true));
  KDB_ASSIGN_OR_RETURN(interval.last, ParseIntervalEnd(last, /*first=*/false));
  return interval;
}

}  // namespace kdb::redis
