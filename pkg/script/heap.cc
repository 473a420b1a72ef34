#include "pkg/script/heap.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <new>
#include <utility>

#include "pkg/script/table.h"
#include "pkg/script/thread.h"

namespace kdb::script {
namespace {

constexpr size_t kFewBuckets = 256;
constexpr size_t kKeptChunks = 4;
constexpr size_t kFirstCollection = 8 << 20;
constexpr size_t kNearBytes = 1 << 20;  // a heap of this size fits into the processor's caches
constexpr size_t kBytesPerDistance = 56 << 10;
constexpr int kTouchedBits = 8;

uint32_t LuaHash(std::string_view text) {
  uint32_t hash = static_cast<uint32_t>(text.size());
  for (size_t at = text.size(); at > 0; --at) {
    hash ^= (hash << 5) + (hash >> 2) + static_cast<uint8_t>(text[at - 1]);
  }
  return hash;
}

// Tells texts apart more quickly.
uint64_t FullHash(std::string_view text) {
  constexpr uint64_t kFactor = 0x9e3779b97f4a7c15;
  uint64_t hash = text.size() * kFactor;
  for (; text.size() >= 8; text.remove_prefix(8)) {
    uint64_t word;
    std::memcpy(&word, text.data(), 8);
    hash = (hash ^ word) * kFactor;
    hash ^= hash >> 32;
  }
  uint64_t rest = 0;
  if (!text.empty()) std::memcpy(&rest, text.data(), text.size());
  hash = (hash ^ rest) * kFactor;
  return hash ^ (hash >> 29);
}

size_t RoundUp(size_t bytes) { return (bytes + 15) & ~size_t{15}; }
size_t BytesOf(const String& text) { return sizeof(String) + text.size + 1; }

}  // namespace

// What malloc gave, in a list that Reset can free.
struct Heap::Large {
  Large* next;
  Large* previous;
};

std::string_view TypeName(Type type) {
  constexpr std::string_view kNames[] = {"nil",   "boolean",  "number", "string",
                                         "table", "function", "thread", "userdata"};
  return kNames[static_cast<size_t>(type)];
}

Meter::Meter(int64_t steps, uint32_t apply_level)
    : prices_(&PricesOf(apply_level)),
      limit_(std::min(steps, INT64_MAX / 2 / prices_->ticks_per_step)),
      left_(limit_ * prices_->ticks_per_step) {}

int64_t Meter::used() const {
  if (prices_->ticks_per_step == 1) return limit_ - left_;
  return left_ < 0 ? limit_ + 1 : limit_ - left_ / prices_->ticks_per_step;
}

void Meter::Stop() const {
  if (!reason_.empty()) throw Stopped{reason_};
  throw Stopped{fmt::format("ERR the script was stopped: it needs more than {} steps", limit_),
                "split its work over several calls"};
}

Heap::Heap(Meter& meter, const Heap* shared, size_t limit, size_t chunk_bytes)
    : meter_(meter),
      shared_(shared),
      limit_(limit),
      chunk_bytes_(chunk_bytes),
      buckets_(kFewBuckets) {
  PlanCollection();
}

void Heap::StartFrom(const Heap& prepared) {
  shared_ = &prepared;
  used_ = prepared.used_;
  reserved_ = prepared.reserved_;
  next_id_ = prepared.next_id_;
  PlanCollection();
}

Heap::~Heap() { Reset(); }

void Heap::Account(size_t bytes) {
  if (bytes > limit_ || used_ > limit_ - bytes) {
    throw Stopped{fmt::format("ERR the script was stopped: it needs more than {} MiB of memory",
                              limit_ >> 20),
                  "let it hold less data at once"};
  }
  used_ += bytes;
}

void* Heap::Allocate(size_t bytes) {
  bytes = RoundUp(std::max(bytes, kUnit));
  Account(bytes);
  meter_.Pay(Cost::kAllocation, bytes);
  if (used_ - reserved_ > kNearBytes || distance_ != 0) UpdateDistance();
  if (bytes > kMaxSmall) return AllocateLarge(bytes);
  FreeBlock*& free = free_[bytes / kUnit];
  if (free == nullptr) return Carve(bytes);
  return std::exchange(free, free->next);
}

void Heap::Release(void* block, size_t bytes) {
  bytes = RoundUp(std::max(bytes, kUnit));
  used_ -= bytes;
  if (bytes > kMaxSmall) return ReleaseLarge(block, bytes);
  FreeBlock*& free = free_[bytes / kUnit];
  free = new (block) FreeBlock{free};
}

void* Heap::Carve(size_t bytes) {
  if (chunks_.empty() || chunk_used_ + bytes > chunk_bytes_) {
    if (!chunks_.empty()) ++chunk_;
    chunk_used_ = 0;
    if (chunk_ == chunks_.size()) {
      chunks_.push_back(std::make_unique_for_overwrite<char[]>(chunk_bytes_));
    }
  }
  void* block = chunks_[chunk_].get() + chunk_used_;
  chunk_used_ += bytes;
  return block;
}

void* Heap::AllocateLarge(size_t bytes) {
  auto* block = static_cast<Large*>(std::malloc(sizeof(Large) + bytes));
  if (block == nullptr) throw std::bad_alloc();
  *block = {large_, nullptr};
  if (large_ != nullptr) large_->previous = block;
  large_ = block;
  large_bytes_ += bytes;
  return block + 1;
}

void Heap::ReleaseLarge(void* block, size_t bytes) {
  large_bytes_ -= bytes;
  Large* large = static_cast<Large*>(block) - 1;
  if (large->next != nullptr) large->next->previous = large->previous;
  (large->previous != nullptr ? large->previous->next : large_) = large->next;
  std::free(large);
}

size_t Heap::footprint() const {
  return chunks_.size() * chunk_bytes_ + large_bytes_ + 8 * (buckets_.size() + touched_.size());
}

void Heap::ReserveFreeBlocks() {
  const size_t counted = used_ - reserved_ + kFirstCollection;
  if (footprint() > counted) Reserve(footprint() - counted);
}

void Heap::UpdateDistance() {
  const size_t far = std::max(used_ - reserved_, kNearBytes) - kNearBytes;
  distance_ = static_cast<uint32_t>(
      std::min<size_t>(far / kBytesPerDistance, meter_.prices().most_for_distance));
}

// A model of a cache. It uses the numbers of objects, so all replicas charge the same.
void Heap::TouchFar(uint64_t place) {
  if (touched_.empty()) touched_.resize(size_t{1} << kTouchedBits);
  uint64_t& recent = touched_[(place * 0x9e3779b97f4a7c15) >> (64 - kTouchedBits)];
  if (std::exchange(recent, place) != place) meter_.AddTicks(distance_);
}

// A table gets copies of its parts in this heap, so its own parts never change.
void Heap::Save(Object* object) {
  static_assert(sizeof(Table) <= sizeof(Native) && sizeof(Upvalue) <= sizeof(Native));
  constexpr size_t kBytesOfSaved = 96;
  Reserve(kBytesOfSaved);
  meter_.Pay(Cost::kSaving);
  Saved& saved = saved_.emplace_back();
  saved.object = object;
  saved.size = object->kind == Kind::kTable     ? sizeof(Table)
               : object->kind == Kind::kUpvalue ? sizeof(Upvalue)
                                                : sizeof(Native);
  std::memcpy(saved.bytes, static_cast<const void*>(object), saved.size);
  object->kept = false;
  if (object->kind == Kind::kTable) static_cast<Table*>(object)->CopyParts(*this);
}

void Heap::Register(Object* object, Kind kind, size_t extra, size_t size) {
  std::memset(reinterpret_cast<char*>(object) + size, 0, extra);
  object->next = objects_;
  object->id = ++next_id_;
  object->kind = kind;
  object->marked = false;
  objects_ = object;
}

String* Heap::Find(std::string_view text, uint64_t hash, uint64_t* hops) const {
  String* found = buckets_[hash & (buckets_.size() - 1)];
  for (; found != nullptr && found->view() != text; ++*hops) {
    found = static_cast<String*>(found->next);
  }
  return found;
}

String* Heap::FindAnywhere(std::string_view text, uint64_t hash) {
  uint64_t hops = 0;
  String* found = nullptr;
  for (const Heap* heap = shared_; heap != nullptr && found == nullptr; heap = heap->shared_) {
    found = heap->Find(text, hash, &hops);
  }
  if (found == nullptr) found = Find(text, hash, &hops);
  Touch(0, static_cast<uint32_t>(hash));
  meter_.Pay(Cost::kBucketHops, hops);
  meter_.Pay(Cost::kBucketBytes, hops * text.size());
  return found;
}

uint32_t Heap::HashLong(String* text) {
  meter_.Pay(Cost::kStringHash, text->size);
  text->id = LuaHash(text->view());
  text->hashed = true;
  return text->id;
}

void Heap::Link(String* text, uint64_t hash) {
  constexpr size_t kShort = 64;
  if (text->size <= kShort) HashLong(text);
  if (++strings_ > buckets_.size()) GrowBuckets();
  String*& bucket = buckets_[hash & (buckets_.size() - 1)];
  text->next = bucket;
  bucket = text;
}

void Heap::GrowBuckets() {
  meter_.Pay(Cost::kBucketGrowth, buckets_.size());
  std::vector<String*> old(buckets_.size() * 2);
  old.swap(buckets_);
  for (String* text : old) {
    while (text != nullptr) {
      String*& bucket = buckets_[FullHash(text->view()) & (buckets_.size() - 1)];
      String* next = static_cast<String*>(text->next);
      text->next = bucket;
      bucket = text;
      text = next;
    }
  }
}

String* Heap::Intern(std::string_view text) {
  const uint64_t hash = FullHash(text);
  meter_.Pay(Cost::kInterning, text.size());
  if (String* found = FindAnywhere(text, hash)) return found;
  String* made = Draft(text.size());
  if (!text.empty()) std::memcpy(made->data(), text.data(), text.size());
  Link(made, hash);
  return made;
}

String* Heap::Draft(size_t size) {
  auto* draft = new (Allocate(sizeof(String) + size + 1)) String();
  draft->kind = Kind::kString;
  draft->marked = false;
  draft->size = size;
  draft->data()[size] = '\0';
  return draft;
}

String* Heap::InternDraft(String* draft) {
  const std::string_view text = draft->view();
  meter_.Pay(Cost::kInterningDraft, text.size());
  const uint64_t hash = FullHash(text);
  if (String* found = FindAnywhere(text, hash)) {
    Release(draft, BytesOf(*draft));
    return found;
  }
  Link(draft, hash);
  return draft;
}

void Heap::FreeObject(Object* object) {
  switch (object->kind) {
    case Kind::kString:
      return Release(object, BytesOf(*static_cast<String*>(object)));
    case Kind::kTable:
      static_cast<Table*>(object)->ReleaseParts(*this);
      return Release(object, sizeof(Table));
    case Kind::kClosure:
      return Release(object, ClosureBytes(*static_cast<Closure*>(object)));
    case Kind::kNative:
      return Release(object, sizeof(Native));
    case Kind::kUpvalue:
      return Release(object, sizeof(Upvalue));
    case Kind::kThread:
      static_cast<Thread*>(object)->ReleaseParts(*this);
      return Release(object, sizeof(Thread));
  }
}

size_t Heap::SweepStrings() {
  size_t seen = buckets_.size();
  for (String*& bucket : buckets_) {
    Object** link = reinterpret_cast<Object**>(&bucket);
    while (Object* text = *link) {
      ++seen;
      if (std::exchange(text->marked, false)) {
        link = &text->next;
        continue;
      }
      *link = text->next;
      --strings_;
      FreeObject(text);
    }
  }
  return seen;
}

size_t Heap::SweepObjects() {
  size_t seen = 0;
  for (Object** link = &objects_; Object* object = *link;) {
    ++seen;
    if (std::exchange(object->marked, false)) {
      link = &object->next;
      continue;
    }
    *link = object->next;
    FreeObject(object);
  }
  return seen;
}

void Heap::Sweep() {
  const size_t seen = SweepObjects() + SweepStrings();
  PlanCollection();
  meter_.Pay(Cost::kSweeping, seen);
}

// When as much was added as is in use, and in time before the limit.
void Heap::PlanCollection() {
  collect_above_ = std::min(std::max(2 * used_, kFirstCollection), used_ + (limit_ - used_) / 2);
}

void Heap::Reset() {
  for (const Saved& saved : saved_) {
    std::memcpy(static_cast<void*>(saved.object), saved.bytes, saved.size);
  }
  saved_ = std::vector<Saved>();
  touched_.clear();
  distance_ = 0;
  large_bytes_ = 0;
  while (large_ != nullptr) std::free(std::exchange(large_, large_->next));
  if (chunks_.size() > kKeptChunks) chunks_.resize(kKeptChunks);
  chunk_ = 0;
  chunk_used_ = 0;
  std::fill(std::begin(free_), std::end(free_), nullptr);
  if (buckets_.size() > kFewBuckets) std::vector<String*>(kFewBuckets).swap(buckets_);
  if (strings_ > 0) std::fill(buckets_.begin(), buckets_.end(), nullptr);
  strings_ = 0;
  objects_ = nullptr;
  next_id_ = 0;
  used_ = reserved_ = 0;
  PlanCollection();
}

void Heap::MarkForever() {
  for (Object* object = objects_; object != nullptr; object = object->next) {
    object->marked = object->kept = true;
  }
  for (String* bucket : buckets_) {
    for (Object* text = bucket; text != nullptr; text = text->next) {
      text->marked = true;
      HashOf(static_cast<String*>(text));
    }
  }
}

}  // namespace kdb::script
