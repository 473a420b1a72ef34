// A stream with its consumer groups, in one Tree (FORMAT.md, "Streams").
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/exec/steps.h"
#include "pkg/exec/types/collection.h"
#include "pkg/redis/stream_id.h"

namespace kdb::exec {

using redis::StreamId;

// Streams store log times. From kStepLevel on, clients give and get wall times, and ids have them.
LogCalendar StreamCalendar(const Environment& env);
// Converts a stored time for a client. -1 stays.
int64_t StreamWallTime(const Environment& env, int64_t log_ms);

// Returns the lowest id whose message is still remembered.
StreamId RememberedSince(const Environment& env, uint64_t seconds);

// Its key stays when the last entry goes. Ranks are those of the whole tree, and are valid until
// the next change. Entries are in stream.cc, groups in stream_groups.cc, the order of claims in
// stream_claims.cc, and idempotent producers in stream_producers.cc.
class Stream final : public Collection {
 public:
  struct Group {
    std::string name;
    StreamId last_delivered = {};
    int64_t entries_read = -1;  // -1: not known
    uint64_t number = 0;        // 0: it is not stored yet
    // Its pending entries up to this id are also listed by time. Only CLAIM raises it.
    StreamId timed_up_to = {};
  };
  struct Consumer {
    std::string name;
    int64_t seen_ms = 0;     // when it last asked for entries, in log time
    int64_t active_ms = -1;  // when it last got one; -1: never
    uint64_t number = 0;     // 0: it is not stored yet
  };
  // An entry that was delivered and not acknowledged. The entry itself may be gone.
  struct Pending {
    // XNACK has released it. It has no consumer then, and `delivered_ms` is 0.
    bool released() const { return release != 0; }

    StreamId id;
    int64_t delivered_ms = 0;
    uint64_t deliveries = 1;
    std::string consumer = {};
    uint64_t consumer_number = 0;
    uint64_t release = 0;  // orders the group's released entries
  };
  // The settings and counters of idempotent producers.
  struct Idempotence {
    uint64_t seconds = 100;  // for how long a message is remembered
    uint64_t most = 100;     // remembered messages of each producer
    uint64_t added = 0;
    uint64_t duplicates = 0;
  };
  // A message that a producer has added. The entry itself may be gone.
  struct Message {
    std::string producer;
    std::string name;
    StreamId id = {};
  };

  explicit Stream(Work& work) : Collection(work, Type::kStream) {}

  bool exists() const { return !empty(); }
  // Does nothing if it exists. Call it before any other change.
  void Create();

  Ranks Entries();
  Ranks Entries(const redis::StreamInterval& interval);
  uint64_t length() { return Entries().size(); }
  std::optional<uint64_t> Find(StreamId id);
  StreamId IdAt(uint64_t rank);
  // Replaces `*fields` with the entry's names and values in turn.
  void FieldsAt(uint64_t rank, std::vector<std::string_view>* fields);
  // The bytes of the entry's names and values, with their lengths.
  size_t BytesAt(uint64_t rank) { return tree_.At(rank).value.size(); }
  // `id` is above those of all entries.
  void Append(StreamId id, std::span<const std::string_view> fields);
  // Erases entries. It leaves max_deleted alone, as trimming does.
  void Erase(Ranks ranks);

  // The first entry's id, or 0-0.
  StreamId first_id();
  // New ids are above it.
  StreamId last_id();
  StreamId max_deleted() { return header().max_deleted; }
  uint64_t entries_added() const { return tree_.last_insertion(); }
  void SetLastId(StreamId id);
  void SetMaxDeleted(StreamId id);
  // Also lowers the groups' counts of read entries to it.
  void SetEntriesAdded(uint64_t count);

  Ranks Groups();  // by name
  Group GroupAt(uint64_t rank);
  std::optional<Group> FindGroup(std::string_view name);
  // Adds the group, or stores its changes.
  void Put(Group& group);
  void Remove(const Group& group);
  // Moves the group past the next `count` entries, which begin at `rank`. It does not Put it.
  void Advance(Group& group, uint64_t rank, uint64_t count);
  // The entries that the group has yet to read; nullopt if deletions hide that number.
  std::optional<int64_t> Lag(const Group& group);

  Ranks Consumers(const Group& group);  // by name
  Consumer ConsumerAt(uint64_t rank);
  std::optional<Consumer> FindConsumer(const Group& group, std::string_view name);
  // Adds the consumer, or stores its changes.
  void Put(const Group& group, Consumer& consumer);
  // Removes its pending entries, and then the consumer. False: the step was full before that.
  bool Remove(const Group& group, const Consumer& consumer, Removal& removal);

  // The pending entries by id. With a consumer, only its own.
  Ranks Pendings(const Group& group, const Consumer* consumer = nullptr,
                 const redis::StreamInterval& interval = {});
  Pending PendingAt(const Group& group, uint64_t rank);
  std::optional<Pending> FindPending(const Group& group, StreamId id);
  // Makes the entry pending for `consumer`, which is stored, whichever had it before.
  void Assign(const Group& group, const Consumer& consumer, const Pending& pending);
  // Returns whether the entry was pending.
  bool Acknowledge(const Group& group, StreamId id);

  // Makes the entry pending for no consumer, as the group's last released one.
  void Release(const Group& group, StreamId id, uint64_t deliveries);
  // The released entries in the order of their release, for PendingAt. Those that Claimable has
  // found deleted come first.
  Ranks Released(const Group& group);
  // Returns up to `most` entries for CLAIM: the released ones, and then those delivered up to
  // `until_ms`, oldest first. Deleted entries and the consumers' names are left out. It may change
  // the group, and Puts it.
  std::vector<Pending> Claimable(Group& group, int64_t until_ms, uint64_t most);

  // nullopt: the stream has never had a producer or settings for them.
  std::optional<Idempotence> FindIdempotence();
  void Put(const Idempotence& idempotence);
  std::optional<StreamId> FindMessage(std::string_view producer, std::string_view name);
  // Replaces a message of the same name. The producer keeps its `most` newest ones.
  void Remember(const Message& message, uint64_t most);
  // Forgets up to `most` of the oldest messages whose ids are below `since`.
  void ForgetMessages(StreamId since, uint64_t most);
  void ForgetAllMessages();
  // These leave out the messages with ids below `since`.
  uint64_t CountMessages(StreamId since);
  // `visit` gets each producer that has messages, with their ranks from old to new.
  void ForEachProducer(StreamId since,
                       absl::FunctionRef<void(std::string_view producer, Ranks messages)> visit);
  Message MessageAt(uint64_t rank);

  std::string_view RedisEncoding() override { return "stream"; }

 private:
  // A key's first byte names its section of the tree.
  enum class Section : char { kHeader, kGroups, kConsumers, kPending, kByConsumer, kEntries };
  // Entries must stay last, so later records extend the header's key by one of these.
  enum class Annex : char { kIdempotence = 1, kByName, kByProducer, kById };
  // A group's lists of pending entries that belong to no consumer.
  enum class Queue : char { kReleased, kByTime };
  // XADD leaves it alone, so that it changes only the pages at the end of the tree.
  struct Header {
    StreamId least_last_id = {};  // the newest entry may have a higher one
    StreamId max_deleted = {};
    uint64_t last_number = 0;  // of groups and consumers
  };

  // The start of the keys in a section. Numbers that are 0 are left out.
  static std::string Prefix(Section section, uint64_t group = 0, uint64_t consumer = 0);
  static std::string Prefix(Annex annex);
  static std::string Prefix(Annex annex, std::string_view producer);
  static std::string Prefix(Queue queue, const Group& group);
  static std::string WithId(std::string prefix, StreamId id);
  Ranks WithPrefix(std::string prefix);
  Ranks Between(const std::string& prefix, const redis::StreamInterval& interval);
  void PutRecord(std::string_view key, std::string_view value);
  void EraseRecord(std::string_view key);
  Header& header();
  void StoreHeader();
  uint64_t NextNumber();
  // Stores `pending` as it is, and moves it between the lists of its group.
  void PutPending(const Group& group, const Pending& pending);
  // Returns the key that the record of a pending entry has in its Queue.
  std::string QueueKeyAt(const Group& group, uint64_t rank);
  void ListByTime(Group& group);
  static std::array<std::string, 3> KeysOf(const Message& message);
  void Forget(const Message& message);
  int64_t PossibleReads(int64_t entries_read) const;
  bool HasDeletionsFrom(StreamId id);
  // Counts the entries that were ever added up to `id`; -1 if that cannot be known.
  int64_t AddedUpTo(StreamId id);

  std::optional<Header> header_;
};

}  // namespace kdb::exec
