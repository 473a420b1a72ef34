// Tables: an array part and a hash part. They use the algorithms of Lua 5.1 (README.md has its
// notice), because scripts see the sizes and the order of keys: in pairs(), in # of a table with
// holes, and in the JSON that they store.
#pragma once

#include <cstddef>
#include <cstdint>

#include "pkg/script/heap.h"
#include "pkg/script/value.h"

namespace kdb::script {

struct Node {
  Value value;
  Value key;
  int32_t next = 0;  // distance to the next node of the chain; 0: the last
};

struct Table : Object {
  Table* metatable;
  Value* array;  // of the keys 1 to array_size
  Node* nodes;   // a power of two, or none
  uint32_t array_size;
  uint32_t node_count;
  uint32_t free;  // nodes at and above it are taken
  bool readonly;

  // The value of a key; nil when it has none. They spend steps when many keys collide.
  const Value& Get(Heap& heap, const Value& key) const;
  const Value& Get(Heap& heap, const String* key) const;
  const Value& Get(Heap& heap, int64_t key) const;

  // Where to store the value of a key, which is neither nil nor NaN; valid until the next Slot.
  Value* Slot(Heap& heap, const Value& key);
  void Set(Heap& heap, const Value& key, const Value& value) { *Slot(heap, key) = value; }

  // As # does: an n with t[n] ~= nil and t[n + 1] == nil, or 0.
  uint64_t Length(Heap& heap) const;

  // Moves *key to the next key and gives its value; nil ends. False: there is no such key.
  bool Next(Heap& heap, Value* key, Value* value) const;

  void Resize(Heap& heap, size_t array_size, size_t node_count);
  void ReleaseParts(Heap& heap);
  // Replaces the array and the nodes by copies in `heap`. It does not release the old ones.
  void CopyParts(Heap& heap);

 private:
  uint32_t MainPosition(Heap& heap, const Value& key) const;
  const Value* FindNode(Heap& heap, const Value& key) const;
  Value* Insert(Heap& heap, const Value& key);
  Node* TakeFreeNode();
  void Rehash(Heap& heap, const Value& extra);
  void ResizeArray(Heap& heap, size_t size);
};
static_assert(sizeof(Node) == 40 && sizeof(Table) == 56);

// With room for that many elements and other keys.
Table* NewTable(Heap& heap, size_t array_size = 0, size_t node_count = 0);

// The array index that a key is, or 0.
uint32_t ArrayIndex(const Value& key);

}  // namespace kdb::script
