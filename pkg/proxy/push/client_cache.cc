#include "pkg/proxy/push/client_cache.h"

#include <algorithm>
#include <utility>

#include "pkg/blocking/request.h"
#include "pkg/redis/changed_keys.h"
#include "pkg/redis/runs_script.h"

namespace kdb::proxy {
namespace {

// A script's report is compared with this many held invalidations, to avoid sending one twice.
constexpr ptrdiff_t kComparedInvalidations = 32;

std::string ListOfKey(std::string_view key) {
  std::string list;
  redis::AddToKeyList(list, key);
  return list;
}

// FLUSHALL, FLUSHDB and SWAPDB.
bool ChangesAllKeys(const redis::Command& command) {
  return (command.flags & redis::kWrite) != 0 && !command.has_keys() &&
         (command.categories & redis::acl::kKeyspace) != 0;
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

ClientCache::~ClientCache() {
  for (size_t i = 0; i < script_reads_.size(); ++i) tracker_.EndScript();
  tracker_.Leave(member_);
}

void ClientCache::Written::Add(std::string_view key) {
  all |= list.size() + key.size() > kMaxHeldInvalidationBytes;
  all ? list.clear() : redis::AddToKeyList(list, key);
}

void ClientCache::OnOptionsChanged() {
  if (options_.no_loop && writer_ == 0) writer_ = tracker_.NewWriter(member_);
  for (const std::string& prefix : options_.prefixes) tracker_.AddPrefix(member_, prefix);
}

bool ClientCache::TracksReads() const {
  if (options_.opt_in) return options_.caching;
  return !options_.opt_out || !options_.caching;
}

void ClientCache::OnCommand(const redis::Command& command, Args args, uint64_t number,
                            bool queued) {
  if (ChangesAllKeys(command) && options_.redirect == 0) own_changes_[number].keys.all = true;
  if (!command.has_keys()) return;
  if (redis::IsEval(command)) {
    OnScript(command, args, number);
  } else if ((command.flags & redis::kReadonly) != 0) {
    if (TracksReads()) OnRead(command, args, number);
  } else if ((command.flags & redis::kWrite) != 0) {
    OnWrite(command, args, number, queued);
  }
  const bool blocks = !queued && redis::ReadsStreams(command) && blocking::MayBlock(command, args);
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

// Declared keys are tracked from the start, because the report may never come, as after -UNKNOWN.
void ClientCache::OnScript(const redis::Command& command, Args args, uint64_t number) {
  if (TracksReads()) {
    OnRead(command, args, number);
    if (!options_.broadcast && !script_reads_.contains(number)) {
      script_reads_.emplace(number, tracker_.BeginScript());
    }
  }
  if (options_.no_loop) reads_end_ = number + 1;  // as in OnWrite
  if (!SendsOwnChanges()) return;
  OwnChange& change = own_changes_[number];
  change.has_script = true;
  if (!redis::Writes(command)) return;
  redis::KeyPositions(command, args, &positions_);
  for (const int at : positions_) change.declared.Add(args[static_cast<size_t>(at)]);
}

void ClientCache::OnWrite(const redis::Command& command, Args args, uint64_t number, bool queued) {
  redis::KeyPositions(command, args, &positions_);
  if (options_.no_loop) {
    // A NOLOOP client may cache what it writes, so invalidations wait for the reply as for a read.
    if ((command.flags & redis::kBlocking) == 0) reads_end_ = number + 1;
    return;
  }
  // A script under way may yet report that it has read the key.
  const bool later = SendsOwnChanges() && (options_.broadcast || !script_reads_.empty());
  for (const int at : positions_) {
    const std::string_view key = args[static_cast<size_t>(at)];
    tracker_.InvalidateNow(member_, key);
    if (later) own_changes_[number].keys.Add(key);
  }
  if (later && options_.broadcast && !queued) SkipChange(command, args, number);
}

// positions_ has the command's keys.
void ClientCache::SkipChange(const redis::Command& command, Args args, uint64_t number) {
  const bool replies_count = command.is(redis::kChangesUnlessZero);
  if (!replies_count && !command.is(redis::kAlwaysChanges)) return;
  if (positions_.size() != 1 || !tracker_.SkipChange(member_, args[1])) return;
  skipped_.emplace(number, SkippedWrite{std::string(args[1]), replies_count});
}

void ClientCache::OnScriptKeys(const redis::ScriptKeys& keys) {
  if (!script_reads_.empty()) TrackScriptReads(keys);
  if (own_changes_.empty()) return;
  Written& written = reported_ ? *reported_ : reported_.emplace(Written{});
  written.all |= keys.incomplete;
  for (const std::string_view key : redis::ReadKeyList(keys.written)) written.Add(key);
}

// The report may be that of any script under way, so changes count from the oldest one's start.
void ClientCache::TrackScriptReads(const redis::ScriptKeys& keys) {
  if (keys.incomplete) return Invalidate(redis::kAllKeys);
  const Tracker::Moment since = script_reads_.begin()->second;
  for (const std::string_view key : redis::ReadKeyList(keys.read)) {
    if (!tracker_.ChangedSince(since, key, member_)) {
      tracker_.NoteRead(member_, key);
      continue;
    }
    const Held invalidation{reads_end_, ListOfKey(key)};
    const auto compared = held_.end() - std::min(std::ssize(held_), kComparedInvalidations);
    if (std::find(compared, held_.end(), invalidation) == held_.end())
      Invalidate(invalidation.keys);
  }
}

void ClientCache::OnReply(uint64_t number, std::string_view reply) {
  if (script_reads_.erase(number) > 0) tracker_.EndScript();
  // The write's notice may have been withheld already. The write may also yet happen, after the
  // client has read the key again.
  if (writer_ != 0 && reply.starts_with("-UNKNOWN")) {
    writer_ = tracker_.NewWriter(member_);
    Invalidate(redis::kAllKeys);
  }
  EndSkip(number, reply);
  EndOwnChange(number, reply);
}

void ClientCache::EndSkip(uint64_t number, std::string_view reply) {
  const auto found = skipped_.extract(number);
  if (found.empty()) return;
  const SkippedWrite& write = found.mapped();
  if (ProvesChange(reply, write.replies_count) || tracker_.CancelSkip(member_, write.key)) return;
  Invalidate(ListOfKey(write.key));  // the change that was withheld may be another client's
}

void ClientCache::EndOwnChange(uint64_t number, std::string_view reply) {
  const auto found = own_changes_.find(number);
  if (found == own_changes_.end()) return;
  OwnChange& change = found->second;
  std::optional<Written> reported;
  if (change.has_script) reported.swap(reported_);
  // A script may write before it fails, and then it has a report.
  if (!reported && reply.starts_with('-') && !reply.starts_with("-UNKNOWN")) {
    own_changes_.erase(found);
    return;
  }
  const Written& by_scripts = reported ? *reported : change.declared;
  change.keys.all |= by_scripts.all;
  change.keys.list += by_scripts.list;
}

void ClientCache::SendOwnChange(uint64_t number, const Written& written) {
  if (written.all) return send_(redis::kAllKeys);
  std::vector<std::string_view> keys = redis::ReadKeyList(written.list);
  std::ranges::sort(keys);
  keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
  if (options_.broadcast) return SendByPrefix(keys);
  // A later read may have the key, which then stays tracked. It may also hold the leader's notice.
  const bool later_reads = reads_end_ > number + 1;
  for (const std::string_view key : keys) {
    const bool cached = later_reads ? !held_.empty() || tracker_.Tracks(member_, key)
                                    : tracker_.Untrack(member_, key);
    if (cached) send_(ListOfKey(key));
  }
}

void ClientCache::SendByPrefix(const std::vector<std::string_view>& keys) {
  for (const std::string& prefix : options_.prefixes) {
    std::string list;
    for (auto key = std::ranges::lower_bound(keys, std::string_view(prefix));
         key != keys.end() && key->starts_with(prefix); ++key) {
      redis::AddToKeyList(list, *key);
    }
    if (!list.empty()) send_(list);
  }
}

void ClientCache::OnSent(uint64_t first_pending) {
  first_pending_ = first_pending;
  while (!own_changes_.empty() && own_changes_.begin()->first < first_pending) {
    const auto change = own_changes_.extract(own_changes_.begin());
    SendOwnChange(change.key(), change.mapped().keys);
  }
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
