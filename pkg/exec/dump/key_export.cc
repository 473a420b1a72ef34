#include "pkg/exec/dump/key_export.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "pkg/base/coding.h"
#include "pkg/exec/keyspace/string_chunks.h"
#include "pkg/exec/types/collection.h"
#include "pkg/exec/types/stream.h"
#include "pkg/rdb/output.h"
#include "pkg/rdb/stream_node.h"

namespace kdb::exec {
namespace {

constexpr size_t kStringPartBytes = 1 << 20;

// Reading a key never uses the counts.
class NoCounts final : public KeyCounts {
 public:
  uint64_t Keys(shard::Slot) const override { return 0; }
  uint64_t Expires(shard::Slot) const override { return 0; }
  void AddKeys(shard::Slot, int64_t) override {}
  void AddExpires(shard::Slot, int64_t) override {}
  uint64_t Deletion(shard::Slot) const override { return 0; }
  void NoteDeletion(shard::Slot, uint64_t) override {}
};

rdb::StreamId ExportedId(StreamId id) { return {id.ms, id.sequence}; }

// Writes one key. Like a collection, it throws an Interruption at an error.
class KeyWriter {
 public:
  KeyWriter(Environment& env, rdb::FileWriter& file, std::string_view record_key, const Head& head,
            uint8_t database)
      : env_(env),
        file_(file),
        out_(file.buffer()),
        keys_(env, redis::FindCommand("dump")),
        partition_(SlotOfRecord(record_key), DatabaseOfRecord(record_key)),
        key_(record_key.substr(kKeyPrefixBytes)),
        head_(head),
        database_(database) {}

  void WriteString() {
    Begin(rdb::Type::kString);
    if (!head_.apart()) return rdb::AppendString(out_, head_.payload);
    rdb::AppendLength(out_, head_.length());
    std::string buffer;
    for (size_t at = 0; at < head_.length(); at += kStringPartBytes) {
      const absl::StatusOr<std::string_view> part =
          ReadString(env_, partition_, head_, at, kStringPartBytes, &buffer);
      Require(part.status());
      out_.append(*part);
      Drain();
    }
  }

  void WriteList() {
    const std::unique_ptr<List> list = Open<List>();
    Begin(rdb::Type::kList);
    rdb::AppendLength(out_, list->size());
    for (uint64_t i = 0; i < list->size(); ++i) Text(list->At(i));
  }

  void WriteSet() {
    const std::unique_ptr<Set> set = Open<Set>();
    Begin(rdb::Type::kSet);
    rdb::AppendLength(out_, set->size());
    set->ForEach([&](uint64_t rank) { Text(set->MemberAt(rank)); });
  }

  // Redis builds its skip list fastest from the highest score down.
  void WriteSortedSet() {
    const std::unique_ptr<SortedSet> set = Open<SortedSet>();
    Begin(rdb::Type::kSortedSet);
    rdb::AppendLength(out_, set->size());
    for (uint64_t position = set->size(); position > 0; --position) {
      const SortedSet::Scored scored = set->At(position - 1);
      Text(scored.member);
      AppendLittle(out_, scored.score);
    }
  }

  // Returns how many of the written fields have an expiry.
  uint64_t WriteHash(bool drop_expiry) {
    const std::unique_ptr<Hash> hash = Open<Hash>();
    const uint64_t expiring = head_.fields.count - hash->expired();
    const bool timed = expiring > 0 && !drop_expiry;
    const auto expiry_at = [&](uint64_t rank) -> std::optional<int64_t> {
      const std::optional<int64_t> ms = hash->ExpiryAt(rank);
      if (!ms) return std::nullopt;
      return std::clamp<int64_t>(env_.calendar.WallOf(*ms), 1, rdb::kMaxFieldExpiryMs);
    };
    Begin(timed ? rdb::Type::kHashOffsets : rdb::Type::kHash);
    int64_t earliest_ms = rdb::kMaxFieldExpiryMs;
    if (timed) {
      hash->ForEach([&](uint64_t rank) {
        earliest_ms = std::min(earliest_ms, expiry_at(rank).value_or(earliest_ms));
      });
      AppendLittle(out_, earliest_ms);
    }
    rdb::AppendLength(out_, hash->size());
    hash->ForEach([&](uint64_t rank) {
      if (timed) {
        const std::optional<int64_t> ms = expiry_at(rank);
        rdb::AppendLength(out_, ms ? static_cast<uint64_t>(*ms - earliest_ms) + 1 : 0);
      }
      Text(hash->MemberAt(rank));
      Text(hash->ValueAt(rank));
    });
    return expiring;
  }

  void WriteStream(rdb::Padding padding) {
    const std::unique_ptr<Stream> stream = Open<Stream>();
    Begin(rdb::Type::kStream2);
    // The number of nodes comes before them, so they are built twice.
    uint64_t nodes = 0;
    ForEachNode(*stream, padding, [&](std::string_view) { ++nodes; });
    rdb::AppendLength(out_, nodes);
    ForEachNode(*stream, padding, [&](std::string_view node) {
      out_.append(node);
      Drain();
    });
    rdb::AppendLength(out_, stream->length());
    rdb::AppendLengthId(out_, ExportedId(stream->last_id()));
    rdb::AppendLengthId(out_, ExportedId(stream->first_id()));
    rdb::AppendLengthId(out_, ExportedId(stream->max_deleted()));
    rdb::AppendLength(out_, std::min<uint64_t>(stream->entries_added(), INT64_MAX));
    const Ranks groups = stream->Groups();
    rdb::AppendLength(out_, groups.size());
    for (uint64_t rank = groups.first; rank < groups.last; ++rank) {
      WriteGroup(*stream, stream->GroupAt(rank));
    }
  }

 private:
  static void Require(const absl::Status& status) {
    if (!status.ok()) Work::Fail(status);
  }
  void Begin(rdb::Type type) {
    std::optional<int64_t> expire_ms = head_.expire_ms;
    if (expire_ms) expire_ms = std::max<int64_t>(1, env_.calendar.WallOf(*expire_ms));
    Require(file_.BeginKey(database_, key_, type, expire_ms));
  }
  void Drain() { Require(file_.Drain()); }
  void Text(std::string_view bytes) {
    rdb::AppendString(out_, bytes);
    Drain();
  }

  template <typename T>
  std::unique_ptr<T> Open() {
    env_.database = partition_.database;
    absl::StatusOr<std::unique_ptr<T>> collection = keys_.Open<T>(key_);
    Require(collection.status());
    if ((*collection)->empty()) Work::Fail(absl::DataLossError("a collection has no elements"));
    return *std::move(collection);
  }

  static void ForEachNode(Stream& stream, rdb::Padding padding,
                          absl::FunctionRef<void(std::string_view)> take) {
    rdb::StreamNode node;
    std::string bytes;
    bool disputed = false;
    const auto finish = [&] {
      bytes.clear();
      node.Finish(bytes);
      if (std::exchange(disputed, false) && padding == rdb::Padding::kUnpadded) {
        bytes = rdb::WithoutPadding(bytes);
      }
      take(bytes);
    };
    std::vector<std::string_view> fields;
    const Ranks entries = stream.Entries();
    for (uint64_t rank = entries.first; rank < entries.last; ++rank) {
      const StreamId id = stream.IdAt(rank);
      stream.FieldsAt(rank, &fields);
      const rdb::StreamEntry entry{ExportedId(id), fields};
      if (!node.HasRoomFor(entry)) finish();
      node.Add(entry);
      const auto text = std::ranges::find_if(fields, rdb::HasDisputedSize);
      if (text == fields.end()) continue;
      disputed = true;
      if (padding != rdb::Padding::kUnknown) continue;
      Work::Fail(absl::InvalidArgumentError(fmt::format(
          "its entry {}-{} has a text of {} bytes, which servers encode in different ways", id.ms,
          id.sequence, text->size())));
    }
    if (!node.empty()) finish();
  }

  void WriteGroup(Stream& stream, const Stream::Group& group) {
    Text(group.name);
    rdb::AppendLengthId(out_, ExportedId(group.last_delivered));
    rdb::AppendLength(out_, static_cast<uint64_t>(group.entries_read));
    WritePending(stream, group, nullptr);
    const Ranks consumers = stream.Consumers(group);
    rdb::AppendLength(out_, consumers.size());
    for (uint64_t rank = consumers.first; rank < consumers.last; ++rank) {
      const Stream::Consumer consumer = stream.ConsumerAt(rank);
      Text(consumer.name);
      AppendLittle(out_, StreamWallTime(env_, consumer.seen_ms));
      WritePending(stream, group, &consumer);
    }
  }

  // A consumer's list has only ids.
  void WritePending(Stream& stream, const Stream::Group& group, const Stream::Consumer* consumer) {
    const Ranks ranks = stream.Pendings(group, consumer);
    rdb::AppendLength(out_, ranks.size());
    for (uint64_t rank = ranks.first; rank < ranks.last; ++rank) {
      const Stream::Pending pending = stream.PendingAt(group, rank);
      rdb::AppendRawId(out_, ExportedId(pending.id));
      if (consumer == nullptr) {
        AppendLittle(out_, StreamWallTime(env_, pending.delivered_ms));
        rdb::AppendLength(out_, pending.deliveries);
      }
      Drain();
    }
  }

  Environment& env_;
  rdb::FileWriter& file_;
  std::string& out_;
  Keyspace keys_;
  const Partition partition_;
  const std::string_view key_;
  const Head& head_;
  const uint8_t database_;  // in the file
};

}  // namespace

KeyExport::KeyExport(const storage::Reader& state, rdb::FileWriter& file, Options options)
    : file_(file),
      drop_field_expiry_(options.drop_field_expiry),
      padding_(options.padding),
      counts_(std::make_unique<NoCounts>()),
      env_{.reader = state,
           .owned = {},
           .counts = *counts_,
           .limits = {},
           .max_op_bytes = SIZE_MAX,
           .now_ms = options.now_ms,
           .hold = options.hold,
           .calendar = options.calendar} {}

absl::StatusOr<bool> KeyExport::Add(std::string_view record_key, std::string_view record_value,
                                    uint8_t database) {
  Head head;
  if (!DecodeHead(record_value, &head)) return BadHead(record_value);
  if (Expired(env_, SlotOfRecord(record_key), head)) return false;
  const bool due = head.expire_ms.value_or(kNoExpiry) <= env_.now_ms ||
                   (head.fields.count > 0 && head.first_field_ms() <= env_.now_ms);
  if (due && env_.hold.Holds(env_.now_ms)) ++held_keys_;
  KeyWriter writer(env_, file_, record_key, head, database);
  try {
    switch (head.type) {
      case Type::kString:
        writer.WriteString();
        break;
      case Type::kList:
        writer.WriteList();
        break;
      case Type::kSet:
        writer.WriteSet();
        break;
      case Type::kSortedSet:
        writer.WriteSortedSet();
        break;
      case Type::kHash:
        expiring_fields_ += writer.WriteHash(drop_field_expiry_);
        break;
      case Type::kStream:
        writer.WriteStream(padding_);
        break;
    }
  } catch (const Interruption& interruption) {
    if (interruption.cause == Interruption::Cause::kEngine) return interruption.status;
    return absl::ResourceExhaustedError("the elements of a collection are too large to read");
  }
  return true;
}

}  // namespace kdb::exec
