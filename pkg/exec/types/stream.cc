#include "pkg/exec/types/stream.h"

#include <algorithm>
#include <utility>

#include "pkg/base/coding.h"

namespace kdb::exec {
namespace {

constexpr size_t kStreamIdBytes = 16;

}  // namespace

LogCalendar StreamCalendar(const Environment& env) {
  return env.level >= kStepLevel ? env.calendar : LogCalendar();
}

int64_t StreamWallTime(const Environment& env, int64_t log_ms) {
  return log_ms < 0 ? log_ms : std::max<int64_t>(0, StreamCalendar(env).WallOf(log_ms));
}

std::string Stream::Prefix(Section section, uint64_t group, uint64_t consumer) {
  std::string prefix(1, static_cast<char>(section));
  if (group != 0) AppendVarint(prefix, group);
  if (consumer != 0) AppendVarint(prefix, consumer);
  return prefix;
}

std::string Stream::WithId(std::string prefix, StreamId id) {
  AppendBig(prefix, id.ms);
  AppendBig(prefix, id.sequence);
  return prefix;
}

// The last byte of a section or a varint is below 0x80, so it can be incremented.
Ranks Stream::WithPrefix(std::string prefix) {
  const uint64_t first = tree_.LowerBound(prefix);
  ++prefix.back();
  return {first, tree_.LowerBound(prefix)};
}

Ranks Stream::Between(const std::string& prefix, const redis::StreamInterval& interval) {
  if (interval.first > interval.last) return {};
  const uint64_t first = tree_.LowerBound(WithId(prefix, interval.first));
  return {first, tree_.LowerBound(WithId(prefix, interval.last) + '\0')};
}

void Stream::PutRecord(std::string_view key, std::string_view value) {
  const std::optional<uint64_t> rank = tree_.Find(key);
  rank ? tree_.Replace(*rank, value) : tree_.Insert(key, value);
}

void Stream::EraseRecord(std::string_view key) {
  if (const std::optional<uint64_t> rank = tree_.Find(key)) tree_.Erase(*rank, *rank + 1);
}

Stream::Header& Stream::header() {
  if (header_) return *header_;
  if (!exists()) return header_.emplace(Header{});
  ByteReader in(tree_.At(0).value);
  return header_.emplace(
      Header{{in.Varint(), in.Varint()}, {in.Varint(), in.Varint()}, in.Varint()});
}

void Stream::StoreHeader() {
  const Header& now = header();
  std::string value;
  for (const uint64_t number : {now.least_last_id.ms, now.least_last_id.sequence,
                                now.max_deleted.ms, now.max_deleted.sequence, now.last_number}) {
    AppendVarint(value, number);
  }
  PutRecord(Prefix(Section::kHeader), value);
}

void Stream::Create() {
  if (!exists()) StoreHeader();
}

Ranks Stream::Entries() { return {tree_.LowerBound(Prefix(Section::kEntries)), tree_.size()}; }

Ranks Stream::Entries(const redis::StreamInterval& interval) {
  const std::string prefix = Prefix(Section::kEntries);
  if (interval.last != redis::kMaxStreamId) return Between(prefix, interval);
  return {tree_.LowerBound(WithId(prefix, interval.first)), tree_.size()};
}

std::optional<uint64_t> Stream::Find(StreamId id) {
  return tree_.Find(WithId(Prefix(Section::kEntries), id));
}

// The keys of pending entries end with their id, too.
StreamId Stream::IdAt(uint64_t rank) {
  const std::string_view key = tree_.At(rank).key;
  ByteReader in(key.substr(key.size() - std::min(key.size(), kStreamIdBytes)));
  return {in.Big<uint64_t>(), in.Big<uint64_t>()};
}

void Stream::FieldsAt(uint64_t rank, std::vector<std::string_view>* fields) {
  fields->clear();
  for (ByteReader in(tree_.At(rank).value); in.ok() && !in.done();) {
    fields->push_back(in.LengthPrefixed());
  }
  work_.Spend(std::ssize(*fields));
}

void Stream::Append(StreamId id, std::span<const std::string_view> fields) {
  std::string value;
  for (const std::string_view field : fields) AppendLengthPrefixed(value, field);
  tree_.Insert(WithId(Prefix(Section::kEntries), id), value);
  tree_.NextInsertionNumber();
}

void Stream::Erase(Ranks ranks) {
  if (ranks.size() == 0) return;
  if (ranks.last == tree_.size()) SetLastId(last_id());
  tree_.Erase(ranks.first, ranks.last);
}

StreamId Stream::first_id() {
  const Ranks entries = Entries();
  return entries.size() == 0 ? StreamId{} : IdAt(entries.first);
}

StreamId Stream::last_id() {
  const StreamId least = header().least_last_id;
  const bool has_entries =
      exists() && tree_.At(tree_.size() - 1).key.starts_with(static_cast<char>(Section::kEntries));
  return has_entries ? std::max(least, IdAt(tree_.size() - 1)) : least;
}

void Stream::SetLastId(StreamId id) {
  header().least_last_id = id;
  StoreHeader();
}

void Stream::SetMaxDeleted(StreamId id) {
  header().max_deleted = id;
  StoreHeader();
}

}  // namespace kdb::exec
