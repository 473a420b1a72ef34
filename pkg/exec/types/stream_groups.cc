// The consumer groups of a Stream, their consumers and their pending entries.
#include <algorithm>
#include <utility>

#include "pkg/base/apply_levels.h"
#include "pkg/base/coding.h"
#include "pkg/exec/types/stream.h"

namespace kdb::exec {
namespace {

// Both take numbers from -1 on.
void AppendOptionalNumber(std::string& out, int64_t number) {
  AppendVarint(out, static_cast<uint64_t>(number) + 1);
}
int64_t ReadOptionalNumber(ByteReader& in) { return static_cast<int64_t>(in.Varint() - 1); }

bool IsTimed(const Stream::Group& group, StreamId id) {
  return id != StreamId{} && id <= group.timed_up_to;
}

}  // namespace

uint64_t Stream::NextNumber() {
  const uint64_t number = ++header().last_number;
  StoreHeader();
  return number;
}

Ranks Stream::Groups() { return WithPrefix(Prefix(Section::kGroups)); }

Stream::Group Stream::GroupAt(uint64_t rank) {
  const PageEntry record = tree_.At(rank);
  ByteReader in(record.value);
  Group group{std::string(record.key.substr(1)),
              {in.Varint(), in.Varint()},
              PossibleReads(ReadOptionalNumber(in)),
              in.Varint()};
  if (!in.done()) group.timed_up_to = {in.Varint(), in.Varint()};
  return group;
}

std::optional<Stream::Group> Stream::FindGroup(std::string_view name) {
  const std::optional<uint64_t> rank = tree_.Find(Prefix(Section::kGroups).append(name));
  return rank ? std::optional(GroupAt(*rank)) : std::nullopt;
}

void Stream::Put(Group& group) {
  if (group.number == 0) group.number = NextNumber();
  std::string value;
  AppendVarint(value, group.last_delivered.ms);
  AppendVarint(value, group.last_delivered.sequence);
  AppendOptionalNumber(value, PossibleReads(group.entries_read));
  AppendVarint(value, group.number);
  if (group.timed_up_to != StreamId{}) {
    AppendVarint(value, group.timed_up_to.ms);
    AppendVarint(value, group.timed_up_to.sequence);
  }
  PutRecord(Prefix(Section::kGroups) + group.name, value);
}

void Stream::Remove(const Group& group) {
  for (const Section section : {Section::kConsumers, Section::kPending, Section::kByConsumer}) {
    const Ranks ranks = WithPrefix(Prefix(section, group.number));
    tree_.Erase(ranks.first, ranks.last);
  }
  EraseRecord(Prefix(Section::kGroups) + group.name);
}

// --- A group's progress. It is unknown in the same cases as in Redis.

// A higher count would make the lag negative, and Redis 8 would refuse the stream's DUMP.
int64_t Stream::PossibleReads(int64_t entries_read) const {
  if (work_.env().level < kLagLevel || std::cmp_less(entries_read, entries_added())) {
    return entries_read;
  }
  return static_cast<int64_t>(entries_added());
}

void Stream::SetEntriesAdded(uint64_t count) {
  const bool lowers = count < entries_added();
  tree_.set_last_insertion(count);
  if (!lowers || work_.env().level < kLagLevel) return;
  const Ranks groups = Groups();
  for (uint64_t rank = groups.first; rank < groups.last; ++rank) {
    Group group = GroupAt(rank);
    if (std::cmp_equal(group.entries_read, count)) Put(group);
  }
}

bool Stream::HasDeletionsFrom(StreamId id) {
  return max_deleted() != StreamId{} && id <= max_deleted();
}

int64_t Stream::AddedUpTo(StreamId id) {
  if (id != StreamId{} && id < max_deleted()) return -1;
  const StreamId first = first_id();
  const auto added = static_cast<int64_t>(entries_added());
  if (id == last_id()) return added;
  if (id > first || max_deleted() >= first) return -1;
  return added - static_cast<int64_t>(length()) + (id == first ? 1 : 0);
}

void Stream::Advance(Group& group, uint64_t rank, uint64_t count) {
  const StreamId first = first_id();
  for (; count > 0; --count, ++rank) {
    const StreamId id = IdAt(rank);
    const bool counts_on = group.entries_read >= 0 && group.entries_read < INT64_MAX &&
                           group.last_delivered >= first && !HasDeletionsFrom(group.last_delivered);
    group.entries_read = counts_on ? group.entries_read + 1 : AddedUpTo(id);
    group.last_delivered = id;
  }
}

std::optional<int64_t> Stream::Lag(const Group& group) {
  const auto entries = static_cast<int64_t>(length());
  if (entries == 0) return 0;
  if (std::max(group.last_delivered, max_deleted()) < first_id()) return entries;
  const bool counted = group.entries_read >= 0 && !HasDeletionsFrom(group.last_delivered);
  const int64_t read = counted ? group.entries_read : AddedUpTo(group.last_delivered);
  if (read < 0) return std::nullopt;
  return static_cast<int64_t>(entries_added() - static_cast<uint64_t>(read));
}

// --- Consumers.

Ranks Stream::Consumers(const Group& group) {
  return WithPrefix(Prefix(Section::kConsumers, group.number));
}

Stream::Consumer Stream::ConsumerAt(uint64_t rank) {
  const PageEntry record = tree_.At(rank);
  ByteReader key(record.key.substr(1));
  key.Varint();
  ByteReader in(record.value);
  return {std::string(key.rest()), time_map_.Apply(ReadOptionalNumber(in)),
          time_map_.Apply(ReadOptionalNumber(in)), in.Varint()};
}

std::optional<Stream::Consumer> Stream::FindConsumer(const Group& group, std::string_view name) {
  const std::optional<uint64_t> rank =
      tree_.Find(Prefix(Section::kConsumers, group.number).append(name));
  return rank ? std::optional(ConsumerAt(*rank)) : std::nullopt;
}

void Stream::Put(const Group& group, Consumer& consumer) {
  if (consumer.number == 0) consumer.number = NextNumber();
  std::string value;
  AppendOptionalNumber(value, time_map_.Preimage(consumer.seen_ms));
  AppendOptionalNumber(value, time_map_.Preimage(consumer.active_ms));
  AppendVarint(value, consumer.number);
  PutRecord(Prefix(Section::kConsumers, group.number) + consumer.name, value);
}

// The consumer's own list is erased last. The loop takes a record from before it in each round.
// A list by time would shift those ranks further, so such a group acknowledges each entry.
bool Stream::Remove(const Group& group, const Consumer& consumer, Removal& removal) {
  const Ranks own = Pendings(group, &consumer);
  const bool timed = group.timed_up_to != StreamId{};
  const uint64_t left = removal.Run(generation(), own.size(), [&] {
    if (timed) {
      Acknowledge(group, IdAt(Pendings(group, &consumer).first));
      return;
    }
    EraseRecord(WithId(Prefix(Section::kPending, group.number), IdAt(own.first)));
  });
  if (!timed) tree_.Erase(own.first - (own.size() - left), own.first);
  if (left == 0) EraseRecord(Prefix(Section::kConsumers, group.number) + consumer.name);
  return left == 0;
}

// --- Pending entries.

Ranks Stream::Pendings(const Group& group, const Consumer* consumer,
                       const redis::StreamInterval& interval) {
  return Between(consumer == nullptr ? Prefix(Section::kPending, group.number)
                                     : Prefix(Section::kByConsumer, group.number, consumer->number),
                 interval);
}

Stream::Pending Stream::PendingAt(const Group& group, uint64_t rank) {
  const StreamId id = IdAt(rank);
  if (tree_.At(rank).key.starts_with(static_cast<char>(Section::kByConsumer))) {
    rank = tree_.LowerBound(WithId(Prefix(Section::kPending, group.number), id));
  }
  ByteReader in(tree_.At(rank).value);
  return {id,          time_map_.Apply(ReadOptionalNumber(in)),
          in.Varint(), std::string(in.LengthPrefixed()),
          in.Varint(), in.done() ? 0 : in.Varint()};
}

std::optional<Stream::Pending> Stream::FindPending(const Group& group, StreamId id) {
  const std::optional<uint64_t> rank =
      tree_.Find(WithId(Prefix(Section::kPending, group.number), id));
  return rank ? std::optional(PendingAt(group, *rank)) : std::nullopt;
}

void Stream::Assign(const Group& group, const Consumer& consumer, const Pending& pending) {
  PutPending(group, {pending.id, pending.delivered_ms, pending.deliveries, consumer.name,
                     consumer.number});
}

void Stream::PutPending(const Group& group, const Pending& pending) {
  std::string value;
  AppendOptionalNumber(value, time_map_.Preimage(pending.delivered_ms));
  AppendVarint(value, pending.deliveries);
  AppendLengthPrefixed(value, pending.consumer);
  AppendVarint(value, pending.consumer_number);
  if (pending.released()) AppendVarint(value, pending.release);
  const std::string key = WithId(Prefix(Section::kPending, group.number), pending.id);
  auto listed_by = [&](uint64_t number) {
    return WithId(Prefix(Section::kByConsumer, group.number, number), pending.id);
  };
  const bool timed = IsTimed(group, pending.id);
  uint64_t owner = 0;
  if (const std::optional<uint64_t> rank = tree_.Find(key)) {
    owner = PendingAt(group, *rank).consumer_number;
    if (owner == 0 || timed) EraseRecord(QueueKeyAt(group, *rank));
    tree_.Replace(*rank, value);
    if (owner != 0 && owner != pending.consumer_number) EraseRecord(listed_by(owner));
  } else {
    tree_.Insert(key, value);
  }
  if (!pending.released() && owner != pending.consumer_number) {
    tree_.Insert(listed_by(pending.consumer_number), {});
  }
  if (pending.released() || timed) tree_.Insert(QueueKeyAt(group, tree_.LowerBound(key)), {});
}

bool Stream::Acknowledge(const Group& group, StreamId id) {
  const std::optional<uint64_t> rank =
      tree_.Find(WithId(Prefix(Section::kPending, group.number), id));
  if (!rank) return false;
  const uint64_t owner = PendingAt(group, *rank).consumer_number;
  if (owner == 0 || IsTimed(group, id)) EraseRecord(QueueKeyAt(group, *rank));
  tree_.Erase(*rank, *rank + 1);
  if (owner != 0) EraseRecord(WithId(Prefix(Section::kByConsumer, group.number, owner), id));
  return true;
}

// The key has the time as it is stored, because the time map may change.
std::string Stream::QueueKeyAt(const Group& group, uint64_t rank) {
  const Pending pending = PendingAt(group, rank);
  std::string key = Prefix(pending.released() ? Queue::kReleased : Queue::kByTime, group);
  ByteReader in(tree_.At(rank).value);
  const int64_t stored_ms = std::max<int64_t>(0, ReadOptionalNumber(in));
  AppendBig(key, pending.released() ? pending.release : static_cast<uint64_t>(stored_ms));
  return WithId(std::move(key), pending.id);
}

}  // namespace kdb::exec
