#include "pkg/blocking/request.h"

#include <algorithm>
#include <chrono>

#include "absl/strings/str_split.h"
#include "pkg/base/coding.h"
#include "pkg/base/siphash.h"
#include "pkg/redis/arguments.h"
#include "pkg/redis/databases.h"
#include "pkg/redis/stream_read.h"
#include "pkg/resp/reply_reader.h"
#include "pkg/shard/database.h"
#include "pkg/shard/feature_versions.h"

namespace kdb::blocking {
namespace {

using redis::Pop;

constexpr int64_t kShortestPollIntervalMs = 100;
constexpr int64_t kLongestPollIntervalMs = 1000;

bool PopsLists(const redis::Command& command) {
  return command.pop != Pop::kScored && command.pop != Pop::kScoredMany;
}

absl::StatusOr<redis::StreamRead> ParseRead(const redis::Command& command, redis::ArgSpan args) {
  return redis::ParseStreamRead(args, /*with_group=*/command.pop == Pop::kStreamGroup);
}

uint64_t CountOfPop(const redis::Command& command, redis::ArgSpan args) {
  if (command.pop != Pop::kListMany && command.pop != Pop::kScoredMany) return 1;
  const redis::Arguments rest(args.subspan(static_cast<size_t>(command.key_count_at)));
  const absl::StatusOr<redis::MultiPop> pop = PopsLists(command)
                                                  ? redis::ParseMultiPop(rest, "LEFT", "RIGHT")
                                                  : redis::ParseMultiPop(rest, "MIN", "MAX");
  return pop.ok() ? pop->count : 1;  // the try replies with the error
}

bool NeedsFinalization(const redis::Command& command, redis::ArgSpan args) {
  constexpr uint32_t kLevel = shard::kFloor.groups;
  return command.level > kLevel || redis::HasNewerForm(command, args, kLevel);
}

}  // namespace

bool MayBlock(const redis::Command& command, redis::ArgSpan args) {
  if (!redis::ReadsStreams(command)) return command.timeout_at != 0;
  const absl::StatusOr<redis::StreamRead> read = ParseRead(command, args);
  return read.ok() && read->block_ms.has_value();
}

Request::Request(const redis::Command& command, redis::ArgSpan args, routing::ClientMode mode)
    : command_(command),
      args_(args.begin(), args.end()),
      mode_(mode),
      needs_finalization_(NeedsFinalization(command, args)) {
  std::vector<int> positions;
  redis::KeyPositions(command, args, &positions);
  if (positions.empty()) return;
  first_key_ = static_cast<size_t>(positions.front());
  named_keys_ = positions.size();
  keys_ = command.pop == Pop::kListMove ? 1 : named_keys_;
  if (redis::ReadsStreams(command)) {
    ReadStreamOptions(args);
    return;
  }
  const absl::StatusOr<int64_t> timeout = redis::ParseTimeout(command, args);
  waits_ = command.timeout_at != 0 && timeout.ok();
  timeout_ms_ = timeout.value_or(0);
  count_ = CountOfPop(command, args);
  if (command.pop == Pop::kListMove) ReadMoveOptions(args);
}

void Request::ReadMoveOptions(redis::ArgSpan args) {
  const absl::StatusOr<redis::MoveAmount> amount = redis::ParseMoveAmount(
      redis::Arguments(args.subspan(static_cast<size_t>(command_.timeout_at) + 1)));
  if (!amount.ok()) {
    waits_ = false;  // the try replies with that error
    return;
  }
  count_ = amount->count;
  if (amount->exactly && count_ > 1) {
    poll_interval_ = std::chrono::milliseconds(kShortestPollIntervalMs);
  }
}

void Request::ReadStreamOptions(redis::ArgSpan args) {
  const absl::StatusOr<redis::StreamRead> read = ParseRead(command_, args);
  if (!read.ok()) return;  // the try replies with that error
  waits_ = read->block_ms.has_value();
  timeout_ms_ = read->block_ms.value_or(0);
  count_ = std::min(read->count, read->max_count.value_or(UINT64_MAX));
  const std::optional<int64_t> min_idle_ms = read->min_idle_ms;
  if (min_idle_ms) {
    poll_interval_ = std::chrono::milliseconds(
        std::clamp(*min_idle_ms / 10, kShortestPollIntervalMs, kLongestPollIntervalMs));
  }
  if (const std::optional<std::string_view> group = read->group) {
    // A client's empty try says nothing about clients with another CLAIM, so they queue apart.
    AppendLittle(group_,
                 SipHash24({}, *group) + static_cast<uint64_t>(min_idle_ms.value_or(-1)) + 1);
  } else {
    needs_cursors_ = std::ranges::any_of(read->ids, [](std::string_view id) { return id == "$"; });
  }
}

uint64_t Request::OwnerOf(const Shards& shards, size_t number) const {
  return number < named_keys_ ? shards.OwnerOf(shard::SlotOf(key(number), mode_.database)) : 0;
}

bool Request::SpansGroups(const Shards& shards) const {
  if (redis::PopsKeysApart(command_)) return false;
  for (size_t number = 1; number < named_keys_; ++number) {
    if (OwnerOf(shards, number) != OwnerOf(shards, 0)) return true;
  }
  return false;
}

std::vector<Request::QueueId> Request::Queues() const {
  // EXACTLY may wait at a list that has elements. Under the list's signal, leaders would hold up
  // the pops of other clients for it. So it waits among the readers, which take nothing.
  if (command_.pop == Pop::kListMove && poll_interval_) {
    return {{redis::SignalName(mode_.database, key(0), redis::Awaited::kStream), true}};
  }
  const redis::Awaited type = redis::ReadsStreams(command_) ? redis::Awaited::kStream
                              : PopsLists(command_)         ? redis::Awaited::kList
                                                            : redis::Awaited::kSortedSet;
  std::vector<QueueId> queues;
  queues.reserve(keys_ + 1);
  for (size_t i = 0; i < keys_; ++i) {
    queues.push_back(
        {redis::SignalName(mode_.database, key(i), type) + group_, command_.pop == Pop::kStream});
  }
  if (!group_.empty())
    queues.push_back({redis::SignalName(mode_.database, redis::kFlushedKey, type), true});
  return queues;
}

const redis::Command& Request::TriedCommand() const {
  return needs_cursors_ ? redis::kKdbXread : command_;
}

std::shared_ptr<const Request> Request::WithCursors(std::string_view reply) const {
  const std::vector<std::string> ids =
      absl::StrSplit(std::string(reply.substr(1, reply.find('\r') - 1)), ' ');
  std::vector<std::string_view> args(args_.begin(), args_.end());
  for (size_t i = 0; i < std::min(ids.size(), keys_); ++i) {
    std::string_view& id = args[first_key_ + keys_ + i];
    if (id != "+") id = ids[i];  // "+" asks for the last entry in every try
  }
  return std::make_shared<const Request>(command_, args, mode_);
}

std::vector<std::string> Request::Cut(size_t first, size_t last) const {
  if (last - first == keys_) {
    std::vector<std::string> all = args_;
    if (needs_cursors_) all[0] = redis::kKdbXread.name;
    return all;
  }
  auto key_at = [this](size_t n) { return args_.begin() + static_cast<ptrdiff_t>(first_key_ + n); };
  std::vector<std::string> args(args_.begin(), key_at(0));
  if (command_.key_count_at != 0) args.back() = std::to_string(last - first);
  args.insert(args.end(), key_at(first), key_at(last));
  if (redis::ReadsStreams(command_)) {
    args.insert(args.end(), key_at(keys_ + first), key_at(keys_ + last));  // their ids
  } else {
    args.insert(args.end(), key_at(keys_), args_.end());
  }
  return args;
}

bool Request::PopsFromHead() const {
  if (command_.pop != Pop::kListMany) return command_.pop == Pop::kListHead;
  return redis::EqualsIgnoreCase(args_[first_key_ + keys_], "LEFT");
}

// A member that somebody has added again meanwhile keeps its newer score.
std::vector<std::string> Request::Undo(std::string_view reply) const {
  if (!redis::PopsKeysApart(command_)) return {};
  const std::optional<resp::Reply> parsed = resp::ReadReply(reply);
  if (!parsed || parsed->elements.size() < 2) return {};
  const std::vector<resp::Reply>& parts = parsed->elements;
  std::vector<std::string> args;
  auto add = [&args](const resp::Reply& part) { args.emplace_back(part.text); };
  args.emplace_back(!PopsLists(command_) ? "zadd" : PopsFromHead() ? "lpush" : "rpush");
  add(parts[0]);
  if (!PopsLists(command_)) args.emplace_back("NX");
  if (command_.pop == Pop::kListMany) {
    std::for_each(parts[1].elements.rbegin(), parts[1].elements.rend(), add);
  } else if (command_.pop == Pop::kScoredMany) {
    for (const resp::Reply& pair : parts[1].elements) {
      std::for_each(pair.elements.rbegin(), pair.elements.rend(), add);
    }
  } else {
    std::for_each(parts.rbegin(), parts.rend() - 1, add);  // a score comes before its member
  }
  return args;
}

}  // namespace kdb::blocking
