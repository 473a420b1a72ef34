#include "pkg/proxy/push/tracker.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <variant>

#include "pkg/redis/changed_keys.h"
#include "pkg/shard/slot.h"

namespace kdb::proxy {
namespace {

bool HasMember(const auto& members, Tracker::Member member) {
  return std::find(members.begin(), members.end(), member) != members.end();
}

// Removes one occurrence of the member, and the entry if that empties it.
bool RemoveMember(auto& table, uint64_t hash, Tracker::Member member) {
  const auto entry = table.find(hash);
  if (entry == table.end()) return false;
  auto& members = entry->second;
  const auto found = std::find(members.begin(), members.end(), member);
  if (found == members.end()) return false;
  members.erase(found);
  if (members.empty()) table.erase(entry);
  return true;
}

}  // namespace

Tracker::Member Tracker::Join(Invalidate invalidate, Joined joined) {
  clients_.emplace(++last_member_, Client{std::move(invalidate), std::move(joined)});
  ++parts_.counts.clients;
  Announce(last_member_, /*more=*/true);
  return last_member_;
}

void Tracker::Leave(Member member) {
  const auto client = clients_.extract(member);
  writers_.erase(client.mapped().writer);
  for (const std::string& prefix : client.mapped().prefixes) {
    const auto entry = prefixes_.find(prefix);
    entry->second.erase(member);
    if (!entry->second.empty()) continue;
    prefixes_.erase(entry);
    --parts_.counts.prefixes;
    if (--prefix_lengths_[prefix.size()] == 0) prefix_lengths_.erase(prefix.size());
  }
  --parts_.counts.clients;
  Announce(0, /*more=*/false);
  if (clients_.empty()) InvalidateAll(/*also_broadcast=*/true);  // frees the tables
}

void Tracker::Announce(uint64_t waiter, bool more) {
  const pubsub::Change change{pubsubpb::SIGNAL, std::string(redis::kChangedKeysSignal), more};
  parts_.uplink.Subscribe({parts_.receiver, waiter, 0}, pubsub::Share({change}));
}

void Tracker::NoteRead(Member member, std::string_view key) {
  if (items_ >= max_items_) InvalidateAll(/*also_broadcast=*/false);
  Members& members = readers_[HashOf(key)];
  const auto place = std::lower_bound(members.begin(), members.end(), member);
  if (place != members.end() && *place == member) return;
  Count(members.empty() ? 1 : 0, 1);
  members.insert(place, member);
}

void Tracker::InvalidateNow(Member member, std::string_view key) {
  if (Untrack(member, key)) InvalidateKey(member, key);
}

bool Tracker::Tracks(Member member, std::string_view key) const {
  const auto entry = readers_.find(HashOf(key));
  return entry != readers_.end() && HasMember(entry->second, member);
}

bool Tracker::Untrack(Member member, std::string_view key) {
  const uint64_t hash = HashOf(key);
  if (!RemoveMember(readers_, hash, member)) return false;
  Count(readers_.contains(hash) ? 0 : -1, -1);
  return true;
}

Tracker::Moment Tracker::BeginScript() {
  ++scripts_;
  return now_;
}

void Tracker::EndScript() {
  if (--scripts_ == 0) recent_.clear();
}

bool Tracker::ChangedSince(Moment since, std::string_view key, Member member) const {
  const auto found = recent_.find(HashOf(key));
  if (found == recent_.end()) return since < forgotten_;
  const RecentChange& change = found->second;
  return since < (change.author == member ? change.last_of_others : change.last);
}

void Tracker::Remember(uint64_t hash, Member author) {
  if (recent_.size() >= kMaxRecentChanges) {
    recent_.clear();
    forgotten_ = now_;
  }
  RecentChange& change = recent_.try_emplace(hash, RecentChange{.last = forgotten_}).first->second;
  if (change.author != author) change.last_of_others = change.last;
  change.author = author;
  change.last = ++now_;
}

// The seed differs among all threads of all proxies, so no other tracker has this number.
uint64_t Tracker::NewWriter(Member member) {
  uint64_t& writer = clients_.at(member).writer;
  writers_.erase(writer);
  writer = HashOf(std::to_string(++writers_made_)) | 1;
  writers_.emplace(writer, member);
  return writer;
}

void Tracker::AddPrefix(Member member, const std::string& prefix) {
  std::set<Member>& members = prefixes_[prefix];
  if (members.empty()) {
    ++prefix_lengths_[prefix.size()];
    ++parts_.counts.prefixes;
  }
  if (members.insert(member).second) clients_.at(member).prefixes.push_back(prefix);
}

bool Tracker::SkipChange(Member member, std::string_view key) {
  if (skip_count_ >= max_items_) return false;
  skips_[HashOf(key)].push_back(member);
  ++skip_count_;
  return true;
}

bool Tracker::CancelSkip(Member member, std::string_view key) {
  if (!RemoveMember(skips_, HashOf(key), member)) return false;
  --skip_count_;
  return true;
}

void Tracker::Deliver(std::vector<pubsub::Happening> happenings) {
  std::erase_if(happenings, [](const pubsub::Happening& happening) {
    const auto* message = std::get_if<pubsub::MessageRef>(&happening);
    return message != nullptr && ((*message)->kind() != pubsubpb::SIGNAL ||
                                  (*message)->channel() != redis::kChangedKeysSignal);
  });
  if (happenings.empty()) return;
  parts_.executor.Post([this, happenings = std::move(happenings)] {
    for (const pubsub::Happening& happening : happenings) Take(happening);
  });
}

void Tracker::Take(const pubsub::Happening& happening) {
  if (const auto* message = std::get_if<pubsub::MessageRef>(&happening)) {
    return OnChanged(**message);
  }
  const auto* outcome = std::get_if<pubsub::Outcome>(&happening);
  if (outcome == nullptr) return InvalidateAll(/*also_broadcast=*/true);
  const auto client = clients_.find(outcome->ticket.client);
  if (client == clients_.end()) return;
  Joined joined = std::move(client->second.joined);  // it may make the member leave
  joined();
}

void Tracker::OnChanged(const pubsubpb::Message& notice) {
  if (notice.flushed_slots() != 0) return OnFlushed(notice.flushed_slots());
  const std::vector<std::string_view> keys = redis::ReadKeyList(notice.payload());
  if (keys.empty()) return InvalidateAll(/*also_broadcast=*/true);
  const auto writer = writers_.find(notice.writer());
  const Member author = writer == writers_.end() ? 0 : writer->second;
  Matches matches;
  for (const std::string_view key : keys) {
    const uint64_t hash = HashOf(key);
    if (scripts_ > 0) Remember(hash, author);
    const Members skipping = TakeSkips(hash, author);
    InvalidateReaders(key, hash, skipping);
    MatchPrefixes(key, skipping, matches);
  }
  for (auto& [whose, matched] : matches) {
    std::sort(matched.begin(), matched.end());
    matched.erase(std::unique(matched.begin(), matched.end()), matched.end());
    std::string own;
    for (const std::string_view key : matched) redis::AddToKeyList(own, key);
    clients_.at(whose.first).invalidate(own);
  }
}

// A client must not empty its cache before the last group has flushed, or it could cache that
// group's keys again. Slots of different flushes may add up, and then the timer covers the rest.
void Tracker::OnFlushed(uint32_t slots) {
  const bool is_first = flushed_slots_ == 0;
  flushed_slots_ += slots;
  if (flushed_slots_ >= shard::kSlots) return InvalidateAll(/*also_broadcast=*/true);
  if (!is_first) return;
  parts_.executor.PostAfter(kFlushPatience, [this, flush = ++flushes_] {
    if (flush == flushes_ && flushed_slots_ > 0) InvalidateAll(/*also_broadcast=*/true);
  });
}

Tracker::Members Tracker::TakeSkips(uint64_t hash, Member author) {
  Members skipping, later;
  if (author != 0) skipping.push_back(author);
  const auto entry = skips_.find(hash);
  if (entry == skips_.end()) return skipping;
  for (const Member member : entry->second) {
    (HasMember(skipping, member) ? later : skipping).push_back(member);
  }
  skip_count_ -= entry->second.size() - later.size();
  entry->second = std::move(later);
  if (entry->second.empty()) skips_.erase(entry);
  return skipping;
}

void Tracker::InvalidateReaders(std::string_view key, uint64_t hash, const Members& skipping) {
  const auto entry = readers_.find(hash);
  if (entry == readers_.end()) return;
  Members staying;
  for (const Member member : entry->second) {
    HasMember(skipping, member) ? staying.push_back(member) : InvalidateKey(member, key);
  }
  Count(staying.empty() ? -1 : 0, -static_cast<int64_t>(entry->second.size() - staying.size()));
  entry->second = std::move(staying);
  if (entry->second.empty()) readers_.erase(entry);
}

void Tracker::MatchPrefixes(std::string_view key, const Members& skipping, Matches& matches) const {
  for (const auto& [length, count] : prefix_lengths_) {
    if (length > key.size()) return;
    const auto entry = prefixes_.find(key.substr(0, length));
    if (entry == prefixes_.end()) continue;
    for (const Member member : entry->second) {
      if (!HasMember(skipping, member)) matches[{member, entry->first}].push_back(key);
    }
  }
}

void Tracker::InvalidateKey(Member member, std::string_view key) {
  const auto client = clients_.find(member);
  if (client == clients_.end()) return;
  std::string list;
  redis::AddToKeyList(list, key);
  client->second.invalidate(list);
}

// Without `also_broadcast` no change was missed, so the expected ones will still come.
void Tracker::InvalidateAll(bool also_broadcast) {
  ClearReaders();
  if (also_broadcast) {
    skips_ = decltype(skips_)();
    skip_count_ = flushed_slots_ = 0;
  }
  for (auto& [member, client] : clients_) {
    if (also_broadcast || client.prefixes.empty()) client.invalidate(redis::kAllKeys);
  }
}

void Tracker::ClearReaders() {
  Count(-static_cast<int64_t>(readers_.size()), -static_cast<int64_t>(items_));
  readers_ = decltype(readers_)();
}

void Tracker::Count(int64_t keys, int64_t items) {
  items_ += static_cast<size_t>(items);
  parts_.counts.keys.fetch_add(keys, std::memory_order_relaxed);
  parts_.counts.items.fetch_add(items, std::memory_order_relaxed);
}

}  // namespace kdb::proxy
