// The types of collections. Each class keeps its elements in a Tree, and alone knows their bytes.
// Commands get them from Keyspace, and a missing key is an empty collection.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "pkg/exec/keyspace/keyspace.h"
#include "pkg/exec/keyspace/tree.h"
#include "pkg/redis/scores.h"

namespace kdb::exec {

// The ranks in [first, last).
struct Ranks {
  uint64_t first = 0;
  uint64_t last = 0;

  uint64_t size() const { return last - first; }
};
// Redis's inclusive indexes, of which negative ones count from the end.
Ranks RanksOf(int64_t start, int64_t stop, uint64_t size);

// Changes take effect with Keyspace::Save. Views of elements are valid until the next call on the
// same object. Functions may throw an Interruption, as Tree's do. Not thread-safe.
class Collection {
 public:
  virtual ~Collection() = default;

  virtual uint64_t size() const { return tree_.size(); }
  bool empty() const { return tree_.size() == 0; }
  shard::Slot slot() const { return entry_.partition().slot; }
  // Tells this value from those that replace it. It is 0 until the value outgrows its head.
  uint64_t generation() const { return tree_.generation(); }
  void Clear() { tree_.Erase(0, tree_.size()); }

  // OBJECT ENCODING: the form that Redis would give the same elements.
  virtual std::string_view RedisEncoding() = 0;
  // Estimates the bytes of all elements from `samples` of them; 0 takes all.
  uint64_t EstimateBytes(uint64_t samples);

 protected:
  Collection(Work& work, Type type) : work_(work), tree_(work), type_(type) {}

  Work& work_;
  Tree tree_;
  uint64_t deleted_expired_ = 0;  // expired fields that a write has deleted
  TimeMap time_map_;              // takes the times in the tree to log time

 private:
  friend class Keyspace;

  // A hash gets the times of its fields from its head, and gives them back when it is saved.
  virtual void OpenFields(const FieldTimes& /*times*/) {}
  virtual FieldTimes field_times() const { return {}; }

  const Type type_;
  Entry entry_;
  bool replaces_ = false;  // the entry's value is not this tree
};

class List final : public Collection {
 public:
  explicit List(Work& work) : Collection(work, Type::kList) {}

  std::string_view At(uint64_t index) { return tree_.At(index).value; }
  void Insert(uint64_t index, std::string_view element) { tree_.InsertAt(index, element); }
  void Push(bool head, std::string_view element) { Insert(head ? 0 : size(), element); }
  void Set(uint64_t index, std::string_view element) { tree_.Replace(index, element); }
  void Erase(Ranks ranks) { tree_.Erase(ranks.first, ranks.last); }

  std::string_view RedisEncoding() override;
};

// A collection whose members are unique. They are ranked by the cluster's keyed hash. That order is
// the same in all keys, and it gives scans a cursor that survives every change.
class Dictionary : public Collection {
 public:
  // Up to this size, members are listed in the order that Redis has for small collections.
  static constexpr uint64_t kMostInOrder = 512;

  // An expired field keeps its rank until it is deleted, but size, Find and ForEach leave it out.
  virtual uint64_t rank_count() const { return size(); }
  virtual bool IsHidden(uint64_t /*rank*/) { return false; }
  // The rank of the member with this index, counting only those that are not hidden.
  virtual uint64_t RankOfVisible(uint64_t index) { return index; }

  std::optional<uint64_t> Find(std::string_view member);
  std::string_view MemberAt(uint64_t rank) { return MemberOf(OrderKeyAt(rank)); }
  // Compares as ranks do, also between keys.
  std::string_view OrderKeyAt(uint64_t rank) { return tree_.At(rank).key; }
  static std::string_view MemberOf(std::string_view order_key);
  uint32_t HashAt(uint64_t rank);
  // The first rank with this hash or a higher one.
  uint64_t RankOfHash(uint32_t hash);
  size_t BytesAt(uint64_t rank);
  // ZUNION and ZINTER take sets, whose members count as 1.
  virtual double ScoreAt(uint64_t /*rank*/) { return 1; }

  // Refuses the command at once if it has no memory to add this many members.
  void Expect(uint64_t members) const;
  // Visits each rank once.
  void ForEach(absl::FunctionRef<void(uint64_t rank)> visit);
  // Returns whether it was there.
  virtual bool Remove(std::string_view member);

 protected:
  using Collection::Collection;

  // Valid until the next call.
  std::string_view KeyOf(std::string_view member);
  // A value that begins with the next insertion number.
  std::string NewValue();
  // All ranks in Redis's order. By default that is the order of insertion.
  virtual std::vector<uint64_t> RanksInOrder();
  std::vector<uint64_t> RanksBy(absl::FunctionRef<int64_t(uint64_t rank)> place);
  // Whether Redis would keep it as a listpack. `length` gives an element's longest string.
  bool FitsListpack(absl::FunctionRef<size_t(uint64_t rank)> length);

 private:
  std::string key_;
};

// A field with an expiry is in the tree twice: by hash, and after all of those by time. The class
// is in hash.cc. Times are log time in milliseconds.
class Hash final : public Dictionary {
 public:
  explicit Hash(Work& work) : Dictionary(work, Type::kHash) {}

  uint64_t size() const override;
  uint64_t rank_count() const override { return tree_.size() - times_.count; }
  bool IsHidden(uint64_t rank) override;
  uint64_t RankOfVisible(uint64_t index) override;

  std::string_view ValueAt(uint64_t rank);
  std::optional<std::string_view> Get(std::string_view field);
  // Removes the field's expiry, and returns whether the field is new.
  bool Set(std::string_view field, std::string_view value) { return Put(field, value, false); }
  void SetKeepingExpiry(std::string_view field, std::string_view value) { Put(field, value, true); }
  bool Remove(std::string_view field) override;

  // Whether any field has an expiry, hidden ones included.
  bool has_expiries() const { return times_.count > 0; }
  std::optional<int64_t> ExpiryAt(uint64_t rank);
  // Sets or removes the expiry of a field that is not hidden. A time that has come removes the
  // field, which changes the ranks of others. It needs kStreamLevel.
  void SetExpiryAt(uint64_t rank, std::optional<int64_t> expire_ms);

  // Counts the hidden fields.
  uint64_t expired() const { return expired_; }
  // Deletes the one of them that expired first.
  void RemoveFirstExpired();

  std::string_view RedisEncoding() override;

 private:
  void OpenFields(const FieldTimes& times) override;
  FieldTimes field_times() const override;

  bool Put(std::string_view field, std::string_view value, bool keeps_expiry);
  void RemoveAt(uint64_t rank);
  // A position is a field's place by time. These functions have the times as the tree has them.
  int64_t TimeAt(uint64_t position);
  std::optional<int64_t> StoredTimeAt(uint64_t rank);
  uint64_t RankAt(uint64_t position);
  // These add the field at `rank` to the section by time, and remove it from there.
  void Index(uint64_t rank, int64_t expire_ms);
  void Unindex(uint64_t rank, int64_t expire_ms);

  FieldTimes times_;
  uint64_t expired_ = 0;
  int64_t newest_expired_ms_ = 0;
  // For each hidden field, by rank: the visible fields before it. RankOfVisible fills it.
  std::vector<uint64_t> visible_before_;
};

class Set final : public Dictionary {
 public:
  explicit Set(Work& work) : Dictionary(work, Type::kSet) {}

  // Returns whether the member is new.
  bool Add(std::string_view member);
  void RemoveAt(uint64_t rank) { tree_.Erase(rank, rank + 1); }

  std::string_view RedisEncoding() override;

 private:
  bool HasOnlyIntegers();
  std::vector<uint64_t> RanksInOrder() override;
};

// Each member is in the tree twice: by hash, and behind all of those by score. A position is a
// member's place by score.
class SortedSet final : public Dictionary {
 public:
  struct Scored {
    std::string_view member;
    double score;
  };

  explicit SortedSet(Work& work) : Dictionary(work, Type::kSortedSet) {}

  uint64_t size() const override { return tree_.size() / 2; }
  double ScoreAt(uint64_t rank) override;
  std::optional<double> Score(std::string_view member);
  Scored At(uint64_t position);
  uint64_t PositionOf(std::string_view member, double score);
  Ranks Between(const redis::ScoreBound& min, const redis::ScoreBound& max);
  // As in Redis, this is only meaningful if the order by score is also the order by name.
  Ranks Between(const redis::LexBound& min, const redis::LexBound& max);

  // Adds the member, or changes its score.
  void Put(std::string_view member, double score);
  bool Remove(std::string_view member) override;
  void Erase(Ranks positions);

  std::string_view RedisEncoding() override;

 private:
  uint64_t CountBelow(const redis::LexBound& bound, bool with_equal);
  void EraseByScore(std::string_view member, double score);
  std::vector<uint64_t> RanksInOrder() override;
};

}  // namespace kdb::exec
