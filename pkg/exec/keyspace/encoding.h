// Bytes of the records of the user's data; FORMAT.md describes them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "absl/status/status.h"
#include "pkg/base/siphash.h"
#include "pkg/exec/time_map.h"
#include "pkg/shard/database.h"
#include "pkg/shard/slot.h"

namespace kdb::exec {

enum class Type : uint8_t {
  kString = 1,
  kList = 2,
  kSet = 3,
  kSortedSet = 4,
  kHash = 5,
  kStream = 6,
  kDocument = 7,
};

// As TYPE replies.
std::string_view TypeName(Type type);

// Sums up the expiry times of a hash's fields, so that most commands need not read its pages. The
// times are as the pages have them.
struct FieldTimes {
  uint64_t count = 0;  // fields with an expiry; if 0, the other members are 0 too
  int64_t first_ms = 0;
  int64_t last_ms = 0;
  bool all = false;  // every field has one, so the key ends at last_ms
};

// Marks a collection that is being copied in steps. Any change of its pages removes the mark.
struct CopyMark {
  uint64_t id = 0;       // a value of the group's rev; 0: the head has no mark
  int64_t until_ms = 0;  // commands that would change a page wait until then
};

struct Head {
  Type type = Type::kString;
  uint64_t rev = 0;
  std::optional<int64_t> expire_ms;
  uint64_t generation = 0;   // of the records that hold the value apart; 0: the head holds it
  size_t bytes_apart = 0;    // of a string in such records
  std::string_view payload;  // a string, or a tree's root; it points into the decoded bytes
  FieldTimes fields = {};
  CopyMark mark = {};
  // Takes the times in a hash's or a stream's pages to log time. They differ once the value has
  // come from a group with another log time. Other values store no map.
  TimeMap time_map = {};

  // In log time, of a hash whose fields expire.
  int64_t first_field_ms() const { return time_map.Apply(fields.first_ms); }
  int64_t last_field_ms() const { return time_map.Apply(fields.last_ms); }
  bool apart() const { return generation != 0; }
  // Whether the payload is a tree's root. Other values are bytes, in the head or in chunks.
  bool is_tree() const { return type != Type::kString && type != Type::kDocument; }
  // Only a value that is no tree has a length.
  size_t length() const { return apart() ? bytes_apart : payload.size(); }
};

// Replaces `*out`.
void EncodeHead(const Head& head, std::string* out);
// False when the bytes are not a head.
bool DecodeHead(std::string_view bytes, Head* head);
// By its first byte: a string in the head, without an expiry.
bool IsPlainString(char tag);
// By its first byte too. Only groups from kClockLevel on can read such a head.
bool HasTimeMap(std::string_view head);
// For bytes that are not a head: damage, or DATA_LOSS alone when a newer release may have written
// them.
absl::Status BadHead(std::string_view bytes);

enum class RecordKind : uint8_t {
  kHead = 0,
  kElement = 1,
  kExpiry = 2,
  kScan = 3,
  kPage = 4,
  kGarbage = 5,
  kFieldExpiry = 6,
  kDeletion = 7,
  kDatabase = 8,
  kCopies = 9,
  kEventRule = 10,
};

// The records of one database in one slot. A slot alone stands for its part of database 0.
struct Partition {
  // NOLINTNEXTLINE(google-explicit-constructor)
  constexpr Partition(shard::Slot slot, uint8_t database = 0) : slot(slot), database(database) {}

  shard::Slot slot;
  uint8_t database;

  friend bool operator==(const Partition&, const Partition&) = default;
};
inline Partition PartitionOf(std::string_view user_key, uint8_t database) {
  return {shard::SlotOf(user_key, database), database};
}
inline absl::InlinedVector<Partition, 2> PartitionsOf(shard::Slot slot) {
  if (shard::DatabaseIn(slot) == 0) return {Partition(slot)};
  return {Partition(slot), Partition(slot, shard::DatabaseIn(slot))};
}

inline constexpr size_t kKeyPrefixBytes = 3;                       // slot and kind
inline constexpr size_t kExpiryPrefixBytes = kKeyPrefixBytes + 8;  // and the time
inline constexpr size_t kScanPrefixBytes = kKeyPrefixBytes + 6;    // and hash48
inline constexpr size_t kChunkKeyBytes = kKeyPrefixBytes + 8 + 4;  // generation, number

// Builders replace `*out`; a caller reuses its buffer.
void RecordPrefix(Partition partition, RecordKind kind, std::string* out);
// The first key behind all records of that kind in the slot.
void RecordEnd(Partition partition, RecordKind kind, std::string* out);
void HeadKey(Partition partition, std::string_view user_key, std::string* out);
void ChunkKey(Partition partition, uint64_t generation, uint32_t number, std::string* out);
void ExpiryKey(Partition partition, int64_t expire_ms, std::string_view user_key, std::string* out);
void FieldExpiryKey(Partition partition, int64_t first_ms, std::string_view user_key,
                    std::string* out);
void ScanKey(Partition partition, uint64_t hash48, std::string_view user_key, std::string* out);
void PageKey(Partition partition, uint64_t generation, uint64_t number, std::string* out);
void GarbageKey(Partition partition, uint64_t number, std::string* out);
// The first key after all records of the partition.
void PartitionEnd(Partition partition, std::string* out);
// [first, second) of the records of one kind in each partition, in order.
std::vector<std::pair<std::string, std::string>> RangesOf(RecordKind kind);
// The first key of a slot; that of slot + 1 is the end of its range.
void SlotPrefix(uint32_t slot, std::string* out);

inline constexpr uint64_t kHash48Max = (uint64_t{1} << 48) - 1;
uint64_t Hash48(const SipKey& seed, std::string_view user_key);

// Of keys that the builders made.
shard::Slot SlotOfRecord(std::string_view record_key);
uint8_t DatabaseOfRecord(std::string_view record_key);
RecordKind KindOfRecord(std::string_view record_key);
int64_t TimeOfExpiryKey(std::string_view record_key);
uint64_t HashOfScanKey(std::string_view record_key);

}  // namespace kdb::exec
