#include "pkg/blocking/request.h"

#include <algorithm>

#include "pkg/redis/arguments.h"
#include "pkg/redis/databases.h"
#include "pkg/resp/reply_reader.h"

namespace kdb::blocking {
namespace {

using redis::Pop;

bool PopsLists(const redis::Command& command) {
  return command.pop != Pop::kScored && command.pop != Pop::kScoredMany;
}

}  // namespace

Request::Request(const redis::Command& command, redis::ArgSpan args, routing::ClientMode mode)
    : command_(command), args_(args.begin(), args.end()), mode_(mode) {
  std::vector<int> positions;
  redis::KeyPositions(command, args, &positions);
  if (positions.empty()) return;
  first_key_ = static_cast<size_t>(positions.front());
  keys_ = redis::PopsKeysApart(command) ? positions.size() : 1;
  const absl::StatusOr<int64_t> timeout = redis::ParseTimeout(command, args);
  waits_ = command.timeout_at != 0 && timeout.ok();
  timeout_ms_ = timeout.value_or(0);
}

std::string Request::SignalName(size_t number) const {
  return redis::SignalName(
      mode_.database, key(number),
      PopsLists(command_) ? redis::Awaited::kList : redis::Awaited::kSortedSet);
}

std::vector<std::string> Request::Cut(size_t first, size_t last) const {
  if (last - first == keys_) return args_;
  auto key_at = [this](size_t n) { return args_.begin() + static_cast<ptrdiff_t>(first_key_ + n); };
  std::vector<std::string> args(args_.begin(), key_at(0));
  if (command_.key_count_at != 0) args.back() = std::to_string(last - first);
  args.insert(args.end(), key_at(first), key_at(last));
  args.insert(args.end(), key_at(keys_), args_.end());
  return args;
}

bool Request::PopsFromHead() const {
  if (command_.pop != Pop::kListMany) return command_.pop == Pop::kListHead;
  return redis::EqualsIgnoreCase(args_[first_key_ + keys_], "LEFT");
}

// A member that somebody has added again meanwhile keeps its newer score.
std::vector<std::string> Request::Undo(std::string_view reply) const {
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
