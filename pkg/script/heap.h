// The memory of one script: bounded, collected, and gone at once when the script ends.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "pkg/script/meter.h"
#include "pkg/script/value.h"

namespace kdb::script {

// Not thread-safe, unless it only serves as another heap's `shared`. Every allocation costs steps
// and may end the script (Stopped); none collects by itself, so pointers stay good until Vm calls
// Sweep.
class Heap {
 public:
  // `shared` outlives it and changes no more: its texts are not made again. May be null.
  Heap(Meter& meter, const Heap* shared, size_t limit, size_t chunk_bytes = 32 << 10);
  // Replaces `shared`. The heap must be empty.
  void SetShared(const Heap* shared) { shared_ = shared; }
  // The same, but the memory and the numbers of objects also go on from those of `prepared`.
  void StartFrom(const Heap& prepared);
  ~Heap();
  Heap(const Heap&) = delete;
  Heap& operator=(const Heap&) = delete;

  Meter& meter() const { return meter_; }

  // Uninitialized; `Release` takes the same size.
  void* Allocate(size_t bytes);
  void Release(void* block, size_t bytes);
  template <typename T>
  T* AllocateArray(size_t n) {
    return static_cast<T*>(Allocate(n * sizeof(T)));
  }
  template <typename T>
  void ReleaseArray(T* array, size_t n) {
    if (n > 0) Release(array, n * sizeof(T));
  }

  // An object that Sweep may free, with `extra` zeroed bytes behind it.
  template <typename T>
  T* Create(Kind kind, size_t extra = 0) {
    T* object = new (Allocate(sizeof(T) + extra)) T();
    Register(object, kind, extra, sizeof(T));
    return object;
  }

  String* Intern(std::string_view text);
  // The same without a copy: the caller fills `size` bytes of a draft, then hands it back.
  String* Draft(size_t size);
  String* InternDraft(String* draft);

  // As Lua 5.1 hashes strings: tables order their keys by it. Of a long one it is known when it is
  // asked for.
  uint32_t HashOf(const String* text) {
    return text->hashed ? text->id : HashLong(const_cast<String*>(text));
  }

  // Memory for what is not in the heap, until Reset.
  void Reserve(size_t bytes) {
    Account(bytes);
    reserved_ += bytes;
  }
  // Ends the script if that much more would be too much.
  void CheckRoom(size_t bytes) {
    Account(bytes);
    used_ -= bytes;
  }

  // Charges for an access that the processor's caches may miss. It is free in a small heap, and
  // if the same part of the same object was used a moment ago.
  void Touch(uint32_t id, uint32_t part = 0) {
    if (distance_ != 0) [[unlikely]]
      TouchFar(uint64_t{id} << 32 | part);
  }

  // Lets this run change a kept table, upvalue or native function. Reset takes the changes back.
  void Change(Object* object) {
    if (object->kept) [[unlikely]]
      Save(object);
  }
  // The collector must look into these: they may hold objects of this heap.
  template <typename F>
  void ForEachChanged(F visit) const {
    for (const Saved& saved : saved_) visit(saved.object);
  }

  bool collection_due() const { return used_ > collect_above_; }
  // Frees what is not marked, and unmarks the rest.
  void Sweep();
  size_t used() const { return used_; }
  // The memory that it has taken from the system, with its free blocks.
  size_t footprint() const;
  // Counts the free blocks as used, beyond those that ordinary garbage leaves.
  void ReserveFreeBlocks();

  // Frees everything. A small heap keeps its blocks, so that the next script begins at once.
  void Reset();
  // All that is in it is for good: as `shared` of others it must look marked.
  void MarkForever();

 private:
  struct Large;
  struct FreeBlock {
    FreeBlock* next;
  };
  struct Saved {
    Object* object;
    size_t size;
    char bytes[sizeof(Native)];  // the largest kind that can change
  };
  static constexpr size_t kUnit = 16;
  static constexpr size_t kMaxSmall = 1024;

  void Account(size_t bytes);
  void* AllocateLarge(size_t bytes);
  void ReleaseLarge(void* block, size_t bytes);
  void UpdateDistance();
  void TouchFar(uint64_t place);
  void Save(Object* object);
  void* Carve(size_t bytes);
  void Register(Object* object, Kind kind, size_t extra, size_t size);
  // Adds to *hops the strings that it passed.
  String* Find(std::string_view text, uint64_t hash, uint64_t* hops) const;
  String* FindAnywhere(std::string_view text, uint64_t hash);
  void Link(String* text, uint64_t hash);
  uint32_t HashLong(String* text);
  void GrowBuckets();
  void FreeObject(Object* object);
  size_t SweepStrings();
  size_t SweepObjects();
  void PlanCollection();

  Meter& meter_;
  const Heap* shared_;
  const size_t limit_;
  const size_t chunk_bytes_;
  size_t used_ = 0;
  size_t reserved_ = 0;  // the part of used_ that is not in the heap
  size_t collect_above_ = 0;
  uint32_t next_id_ = 0;

  std::vector<std::unique_ptr<char[]>> chunks_;
  size_t chunk_ = 0;       // in use
  size_t chunk_used_ = 0;  // bytes of it
  FreeBlock* free_[kMaxSmall / kUnit + 1] = {};
  Large* large_ = nullptr;
  size_t large_bytes_ = 0;

  uint32_t distance_ = 0;          // the price of Touch, in ticks
  std::vector<uint64_t> touched_;  // recent places, by their hash
  std::vector<Saved> saved_;

  Object* objects_ = nullptr;     // but strings
  std::vector<String*> buckets_;  // a power of two
  size_t strings_ = 0;
};

}  // namespace kdb::script
