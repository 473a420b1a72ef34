#include "pkg/testing/sim/slot_watch.h"

#include <algorithm>
#include <optional>
#include <set>
#include <tuple>

#include "pkg/base/check.h"
#include "pkg/base/coding.h"
#include "pkg/base/siphash.h"
#include "pkg/base/status.h"
#include "pkg/exec/keyspace/database.h"
#include "pkg/exec/keyspace/encoding.h"
#include "pkg/exec/keyspace/open_copies.h"
#include "pkg/exec/keyspace/page.h"
#include "pkg/kv/loans/records.h"
#include "pkg/redis/table/internal_commands.h"
#include "pkg/shard/rescues.h"
#include "pkg/storage/system_record.h"

namespace kdb::sim {
namespace {

using kv::SlotState;

class NotingBatch final : public storage::WriteBatch {
 public:
  explicit NotingBatch(std::unique_ptr<storage::WriteBatch> batch) : batch_(std::move(batch)) {}

  void Put(std::string_view key, std::string_view value) override {
    Note(key);
    batch_->Put(key, value);
  }
  void Insert(std::string_view key, std::string_view value) override {
    Note(key);
    batch_->Insert(key, value);
  }
  void Delete(std::string_view key) override {
    Note(key);
    batch_->Delete(key);
  }
  void DeleteRange(std::string_view begin, std::string_view end) override {
    const shard::Slot last = exec::SlotOfRecord(end);
    for (shard::Slot s = exec::SlotOfRecord(begin); s <= last && s < shard::kSlots; ++s) {
      slots_.set(s);
    }
    batch_->DeleteRange(begin, end);
  }
  void Clear() override {
    slots_.reset();
    batch_->Clear();
  }
  size_t bytes() const override { return batch_->bytes(); }
  size_t count() const override { return batch_->count(); }

  storage::WriteBatch& inner() { return *batch_; }
  const exec::SlotSet& slots() const { return slots_; }

 private:
  void Note(std::string_view key) {
    if (const shard::Slot slot = exec::SlotOfRecord(key); slot < shard::kSlots) {
      slots_.set(slot);
    } else if (key >= records_.lower && key < records_.upper) {
      slots_.set(kv::DecodeSlotKey(key).value());
    }
  }

  const std::unique_ptr<storage::WriteBatch> batch_;
  const kv::KeyRange records_ = kv::SlotKeys();
  exec::SlotSet slots_;
};

uint64_t HashOfRecord(std::string_view key, std::string_view value) {
  return SipHash24({SipHash24({}, key), 0}, value);
}

// A step of a copy changes the mark, but not the rev. So does a move with the time map.
uint64_t HashWithoutMark(std::string_view key, exec::Head head) {
  head.mark = {};
  head.time_map = {};
  std::string bytes;
  exec::EncodeHead(head, &bytes);
  return HashOfRecord(key, bytes);
}

uint64_t NewestOpenCopy(shard::Slot slot, std::string_view record) {
  exec::OpenCopies copies;
  KDB_CHECK(exec::DecodeOpenCopies(record, &copies) && !copies.empty(),
            "slot {} has a bad record of open copies", slot);
  uint64_t newest = 0;
  for (const exec::OpenCopy& copy : copies) newest = std::max(newest, copy.pages.generation);
  return newest;
}

// Returns 0 for a value that has never had pages or chunks.
uint64_t GenerationOfValue(const exec::Head& head) {
  exec::TreeRoot root;
  const bool is_tree = head.is_tree() && exec::DecodeRoot(head.payload, &root);
  return is_tree ? root.generation : head.generation;
}

SlotLocks LocksIn(const kv::Locks& locks, shard::Slot slot) {
  auto is_here = [slot](shard::KeyId key) { return shard::SlotOfKeyId(key) == slot; };
  return {locks.lent[slot], locks.locked.Where(is_here).ids()};
}

exec::SlotSet SlotsWithOtherLocks(const kv::Locks& a, const kv::Locks& b) {
  return (a.lent ^ b.lent) | a.locked.Without(b.locked).slots() |
         b.locked.Without(a.locked).slots();
}

auto Progress(const kv::SlotRecord& r) { return std::tuple(r.epoch, r.move, r.attempt); }

}  // namespace

absl::StatusOr<SlotWatch::Seen> SlotWatch::Read(const storage::Reader& state, shard::Slot slot) {
  Seen seen;
  std::string bytes;
  KDB_ASSIGN_OR_RETURN(seen.has_record, state.Get(kv::SlotKey(slot), &bytes));
  if (seen.has_record) {
    KDB_ASSIGN_OR_RETURN(seen.record, kv::DecodeSlotRecord(bytes));
  }
  seen.newest_rev = seen.record.deletion;
  const kv::KeyRange range = kv::RecordsOfSlot(slot);
  const std::unique_ptr<storage::Iterator> it = state.NewScan(range.lower, range.upper);
  std::set<std::pair<uint8_t, uint64_t>> generations;  // with their databases
  for (it->SeekToFirst(); it->Valid(); it->Next()) {
    ++seen.records;
    const uint64_t hash = HashOfRecord(it->key(), it->value());
    seen.digest.all += hash;
    const uint8_t database = exec::DatabaseOfRecord(it->key());
    const std::optional<std::string_view> key = kv::UserKeyOfRecord(it->key());
    if (key && database == 0) seen.digest.keys[shard::KeyIdOf(*key, slot)] += hash;
    const exec::RecordKind kind = exec::KindOfRecord(it->key());
    // Databases 1 to 15 note deletions and flushes in records of their own.
    if (kind == exec::RecordKind::kDeletion) {
      seen.newest_rev = std::max(seen.newest_rev, ByteReader(it->value()).Varint());
    } else if (kind == exec::RecordKind::kDatabase) {
      exec::DatabaseRecord record;
      KDB_CHECK(exec::DecodeDatabase(it->value(), &record), "slot {} has a bad database", slot);
      seen.flushed = record.flushed;
      seen.newest_rev = std::max(seen.newest_rev, record.flushed);
    } else if (kind == exec::RecordKind::kCopies) {
      seen.newest_copy = std::max(seen.newest_copy, NewestOpenCopy(slot, it->value()));
    }
    if (kind == exec::RecordKind::kExpiry) ++seen.expiries;
    if (kind != exec::RecordKind::kHead) continue;
    exec::Head head;
    KDB_CHECK(exec::DecodeHead(it->value(), &head), "slot {} has a bad head", slot);
    ++seen.heads;
    if (const uint64_t generation = GenerationOfValue(head); generation != 0) {
      seen.shares_generation |= !generations.emplace(database, generation).second;
    }
    seen.newest_rev = std::max(seen.newest_rev, head.rev);
    seen.newest_copy = std::max(seen.newest_copy, head.mark.id);
    const bool can_expire = head.expire_ms.has_value() || head.fields.count > 0;
    if (!can_expire) seen.lasting_digest += HashWithoutMark(it->key(), head);
  }
  KDB_RETURN_IF_ERROR(it->status());
  return seen;
}

absl::StatusOr<SlotDigest> SlotWatch::DigestOf(const storage::Reader& state, shard::Slot slot) {
  KDB_ASSIGN_OR_RETURN(const Seen seen, Read(state, slot));
  return seen.digest;
}

absl::Status SlotWatch::Written(uint64_t gid, const storage::Reader& state,
                                const exec::SlotSet& slots) {
  KDB_ASSIGN_OR_RETURN(const storage::SystemRecord system, storage::ReadSystemRecord(state));
  Group& group = groups_[gid];
  if (system.applied_index <= group.applied) return absl::OkStatus();
  KDB_ASSIGN_OR_RETURN(kv::LoanBook book, kv::ReadLoanBook(state));
  const kv::Locks staying = FollowLoans(gid, group.book, book);
  const exec::SlotSet changed = slots | SlotsWithOtherLocks(book, group.book);
  bool freezes = false;
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    if (!changed[slot]) continue;
    KDB_ASSIGN_OR_RETURN(Seen now, Read(state, slot));
    const Seen& before = group.slots[slot];
    now.locks = LocksIn(book, slot);
    CheckLocks(gid, slot, staying, before, now);
    const bool had_it = now.record.held() || now.record.state == SlotState::kMoved;
    now.held_epoch = now.record.held() ? now.record.epoch : before.held_epoch;
    CheckChange(gid, slot, before, now);
    freezes |= now.record.state == SlotState::kFrozen;
    if (now.record.held()) CheckHeld(gid, slot, now, system.rev);
    // A backup tool with an old catalog can still mark an abandoned group that is not yet fenced.
    if (now.record.held() && on_held_ && holders_[slot].gid == gid) {
      on_held_(slot, now.digest, now.locks);
    }
    KDB_CHECK(had_it || now.record.state == SlotState::kImporting || now.records == 0,
              "group {} has {} records of slot {}, which is absent", gid, now.records, slot);
    deletions_[slot] = std::max(deletions_[slot], now.record.deletion);
    group.slots[slot] = std::move(now);
  }
  if (freezes) CheckHandovers(gid);
  group.applied = system.applied_index;
  group.book = std::move(book);
  ++writes_;
  return on_newer ? on_newer(gid, state, changed) : absl::OkStatus();
}

kv::Locks SlotWatch::FollowLoans(uint64_t gid, const kv::LoanBook& before,
                                 const kv::LoanBook& now) {
  for (const auto& [id, decision] : now.decisions)
    decisions_ += before.decisions.contains(id) ? 0 : 1;
  kv::Locks staying;
  for (const auto& [id, loan] : now.loans) {
    if (const auto old = before.loans.find(id); old != before.loans.end()) {
      staying.lent |= old->second.slots & loan.slots;
      staying.locked.Add(loan.keys);
    } else if (id.home == gid) {
      ++holds_;
    } else {
      ++(loan.keys.empty() ? slot_loans_ : key_loans_);
    }
  }
  return staying;
}

void SlotWatch::CheckLocks(uint64_t gid, shard::Slot slot, const kv::Locks& staying,
                           const Seen& before, const Seen& now) {
  KDB_CHECK(!staying.lent[slot] || before.digest.all == now.digest.all,
            "slot {} of group {} has changed while it was locked", slot, gid);
  for (const shard::KeyId key : now.locks.keys) {
    KDB_CHECK(!staying.locked.contains(key) || before.digest.OfKey(key) == now.digest.OfKey(key),
              "a key in slot {} of group {} has changed while it was locked", slot, gid);
  }
  KDB_CHECK(!now.locks.whole || now.locks.keys.empty(),
            "slot {} of group {} has a slot lock and a key lock", slot, gid);
  KDB_CHECK(!now.locks.any() || now.record.held(), "group {} has handed over slot {} with a lock",
            gid, slot);
}

void SlotWatch::CheckChange(uint64_t gid, shard::Slot slot, const Seen& before,
                            const Seen& now) const {
  const kv::SlotRecord &was = before.record, &is = now.record;
  KDB_CHECK(now.has_record >= before.has_record && Progress(is) >= Progress(was),
            "slot {} of group {} goes back from (epoch {}, move {}, attempt {}) to ({}, {}, {})",
            slot, gid, was.epoch, was.move, was.attempt, is.epoch, is.move, is.attempt);
  const bool stays_frozen = was.state == SlotState::kFrozen && was.move == is.move &&
                            was.attempt == is.attempt &&
                            (is.state == SlotState::kFrozen || is.state == SlotState::kMoved);
  const bool lock_ended = before.locks.any() && before.locks != now.locks;
  KDB_CHECK(!stays_frozen || lock_ended || before.digest.all == now.digest.all,
            "slot {} of group {} has changed while it was frozen", slot, gid);
  const bool had_data = was.held() || was.state == SlotState::kMoved;
  const bool deleted = is.state == SlotState::kAbsent || is.state == SlotState::kImporting;
  // The target answers `own` before its engine has the entry, so the catalog may know first.
  KDB_CHECK(!had_data || !deleted ||
                std::max(holders_[slot].epoch, EpochInCatalog(slot)) > before.held_epoch,
            "group {} deletes slot {} before another group owns it", gid, slot);
}

void SlotWatch::CheckHeld(uint64_t gid, shard::Slot slot, const Seen& now, uint64_t rev) {
  KDB_CHECK(now.heads == now.record.keys && now.expiries == now.record.expires,
            "slot {} of group {} counts {} keys and {} expiries, but has {} and {}", slot, gid,
            now.record.keys, now.record.expires, now.heads, now.expiries);
  KDB_CHECK(!now.shares_generation, "two values in slot {} of group {} have one generation", slot,
            gid);
  const uint64_t newest = std::max(now.newest_rev, now.newest_copy);
  KDB_CHECK(newest <= rev, "slot {} has rev {}, ahead of its group {} with {}", slot, newest, gid,
            rev);
  if (shard::IsAbandoned(catalog_, gid)) return;
  const Holder last = std::exchange(holders_[slot], {gid, now.record.epoch, MovesOf(slot)});
  if (last.gid == 0 || last.gid == gid || shard::IsAbandoned(catalog_, last.gid)) return;
  ++moved_;
  ++holders_[slot].moves;
  const Seen& given = groups_[last.gid].slots[slot];
  KDB_CHECK(!given.record.held() && last.epoch < now.record.epoch,
            "slot {} has two owners: groups {} and {}", slot, last.gid, gid);
  // One write of the engine may hold both `own` and the first commands after it.
  if (given.record.state != SlotState::kMoved || now.newest_rev > given.newest_rev) return;
  // FLUSHALL notes its deletion at the rev before its own, which may be the source's last.
  const bool flushed =
      now.heads == 0 && std::max(now.record.deletion, now.flushed) == given.newest_rev;
  if (flushed && rev > given.newest_rev) return;
  KDB_CHECK(now.lasting_digest == given.lasting_digest,
            "group {} owns slot {} with other data than group {} handed over", gid, slot, last.gid);
}

// A slot is stopped from its freeze until its target owns it. The target answers `own` before its
// engine has the entry, so the catalog may know first. The late freeze of an attempt that was given
// up is no handover, and can meet that of another move until the mover thaws it.
void SlotWatch::CheckHandovers(uint64_t gid) const {
  std::map<std::pair<uint64_t, uint64_t>, std::vector<shard::Slot>> stopped;  // by target and move
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    const Seen& seen = groups_.at(gid).slots[slot];
    const bool on_its_way = seen.record.state == SlotState::kMoved &&
                            std::max(holders_[slot].epoch, EpochInCatalog(slot)) <= seen.held_epoch;
    if (seen.record.state == SlotState::kFrozen || on_its_way) {
      stopped[{seen.record.peer, seen.record.move}].push_back(slot);
    }
  }
  for (const auto& [handover, slots] : stopped) {
    KDB_CHECK(slots.size() <= portion_slots,
              "the handover from group {} to {} stops over {} slots: {}", gid, handover.first,
              portion_slots, shard::FormatSlots(slots));
  }
}

uint64_t SlotWatch::EpochInCatalog(shard::Slot slot) const {
  for (const catalog::SlotRange& range : catalog_.slots()) {
    if (range.first() <= slot && slot <= range.last()) return range.epoch();
  }
  return 0;
}

bool SlotWatch::MatchesCatalog() const {
  for (const catalog::Group& listed : catalog_.groups()) {
    const auto group = groups_.find(listed.gid());
    if (group == groups_.end()) return false;
    for (const catalog::SlotRange& range : catalog_.slots()) {
      const auto due = range.gid() == listed.gid() ? SlotState::kOwned : SlotState::kAbsent;
      for (uint32_t slot = range.first(); slot <= range.last(); ++slot) {
        if (group->second.slots[slot].record.state != due) return false;
      }
    }
  }
  return true;
}

std::unique_ptr<storage::WriteBatch> SlotWatchedEngine::NewBatch() {
  return std::make_unique<NotingBatch>(engine_->NewBatch());
}

absl::Status SlotWatchedEngine::Write(storage::WriteBatch& batch) {
  auto& noted = static_cast<NotingBatch&>(batch);
  KDB_RETURN_IF_ERROR(engine_->Write(noted.inner()));
  return watch_.Written(gid_, *engine_, noted.slots());
}

}  // namespace kdb::sim
