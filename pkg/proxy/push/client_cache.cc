#include "pkg/proxy/push/client_cache.h"

#include <algorithm>
#include <utility>

#include "pkg/redis/ascii.h"
#include "pkg/redis/changed_keys.h"

namespace kdb::proxy {
namespace {

bool HasWord(ClientCache::Args args, std::string_view word) {
  return std::any_of(args.begin(), args.end(),
                     [word](std::string_view arg) { return redis::EqualsIgnoreCase(arg, word); });
}

// A bulk reply comes from SET with GET or ZADD with INCR, and proves nothing.
bool ProvesChange(std::string_view reply, bool replies_count) {
  if (reply.starts_with(':')) return !replies_count || reply != ":0\r\n";
  return reply == "+OK\r\n";
}

size_t HeldCost(std::string_view keys) { return keys.size() + 64; }

}  // namespace

std::string EncodeInvalidation(std::string_view keys, resp::Version version) {
  std::string out;
  resp::ReplyWriter reply(version, out);
  if (version == resp::Version::kResp3) {
    reply.Push(2);
    reply.Bulk("invalidate");
  } else {
    reply.Push(3);
    reply.Bulk("message");
    reply.Bulk("__redis__:invalidate");
  }
  const std::vector<std::string_view> names = redis::ReadKeyList(keys);
  names.empty() ? reply.Null() : reply.Array(names.size());
  for (const std::string_view name : names) reply.Bulk(name);
  return out;
}

ClientCache::ClientCache(Tracker& tracker, const TrackingOptions& options, Tracker::Invalidate send,
                         Tracker::Joined joined)
    : tracker_(tracker),
      options_(options),
      send_(std::move(send)),
      member_(
          tracker.Join([this](std::string_view keys) { Invalidate(keys); }, std::move(joined))) {}

void ClientCache::AddPrefixes() {
  for (const std::string& prefix : options_.prefixes) tracker_.AddPrefix(member_, prefix);
}

bool ClientCache::TracksReads() const {
  if (options_.opt_in) return options_.caching;
  return !options_.opt_out || !options_.caching;
}

void ClientCache::OnCommand(const redis::Command& command, Args args, uint64_t number,
                            bool queued) {
  if (!command.has_keys()) return;
  const bool runs_code = command.is(redis::kEvaluates) || command.is(redis::kCallsFunction);
  if (runs_code || (command.flags & redis::kReadonly) != 0) {
    if (TracksReads()) OnRead(command, args, number);
  } else if ((command.flags & redis::kWrite) != 0) {
    OnWrite(command, args, number, queued);
  }
  const bool blocks = !queued && redis::ReadsStreams(command) && HasWord(args, "BLOCK");
  if (!blocks || reads_end_ != number + 1) return;
  reads_end_ = 0;  // a blocking command starts only after all earlier replies
  blocked_read_ = Held{number + 1, {}};
  redis::KeyPositions(command, args, &positions_);
  for (const int at : positions_) {
    redis::AddToKeyList(blocked_read_->keys, args[static_cast<size_t>(at)]);
  }
}

void ClientCache::OnRead(const redis::Command& command, Args args, uint64_t number) {
  reads_end_ = number + 1;  // first, because a full table invalidates this read's keys too
  if (options_.broadcast) return;
  redis::KeyPositions(command, args, &positions_);
  for (const int at : positions_) tracker_.NoteRead(member_, args[static_cast<size_t>(at)]);
}

void ClientCache::OnWrite(const redis::Command& command, Args args, uint64_t number, bool queued) {
  redis::KeyPositions(command, args, &positions_);
  if (!options_.no_loop) {
    // The leader's notice may come after the reply, but the client must see its own write.
    for (const int at : positions_) tracker_.InvalidateNow(member_, args[static_cast<size_t>(at)]);
    return;
  }
  // A NOLOOP client may cache what it writes, so invalidations wait for the reply as for a read.
  if ((command.flags & redis::kBlocking) == 0) reads_end_ = number + 1;
  const bool replies_count = command.is(redis::kChangesUnlessZero);
  if (!replies_count && !command.is(redis::kAlwaysChanges)) return;
  if (queued || positions_.size() != 1 || !tracker_.SkipChange(member_, args[1])) return;
  own_writes_.emplace(number, OwnWrite{std::string(args[1]), replies_count});
}

void ClientCache::OnReply(uint64_t number, std::string_view reply) {
  const auto found = own_writes_.extract(number);
  if (found.empty()) return;
  const OwnWrite& write = found.mapped();
  if (ProvesChange(reply, write.replies_count) || tracker_.CancelSkip(member_, write.key)) return;
  std::string keys;  // the change that was withheld may be another client's
  redis::AddToKeyList(keys, write.key);
  Invalidate(keys);
}

void ClientCache::OnSent(uint64_t first_pending) {
  first_pending_ = first_pending;
  for (; !held_.empty() && held_.front().until <= first_pending; held_.pop_front()) {
    held_bytes_ -= HeldCost(held_.front().keys);
    send_(held_.front().keys);
  }
  if (blocked_read_ && blocked_read_->until <= first_pending) {
    send_(std::exchange(blocked_read_, std::nullopt)->keys);
  }
}

void ClientCache::InvalidateAllAfter(uint64_t number) {
  reads_end_ = number + 1;
  Invalidate(redis::kAllKeys);
}

void ClientCache::Invalidate(std::string_view keys) {
  if (!options_.on) return;
  if (reads_end_ <= first_pending_) return send_(keys);
  if (held_bytes_ + HeldCost(keys) > kMaxHeldInvalidationBytes) {
    // The oldest keeps its turn, or a client that always has reads under way would get none.
    const uint64_t oldest = held_.empty() ? reads_end_ : held_.front().until;
    held_.clear();
    if (oldest != reads_end_) held_.push_back({oldest, std::string(redis::kAllKeys)});
    keys = redis::kAllKeys;
    held_bytes_ = held_.size() * HeldCost(keys);
  }
  held_bytes_ += HeldCost(keys);
  held_.push_back({reads_end_, std::string(keys)});
}

}  // namespace kdb::proxy
