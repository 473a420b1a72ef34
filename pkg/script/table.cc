#include "pkg/script/table.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

namespace kdb::script {
namespace {

constexpr int kMaxArrayBits = 26;
constexpr uint32_t kMaxArraySize = uint32_t{1} << kMaxArrayBits;
const Value kNil{};
constexpr uint64_t kUsualHops = 2;         // the price of a look-up covers these
constexpr uint32_t kElementsPerPart = 64;  // for Heap::Touch

// How many integer keys lie in (2^(i-1), 2^i], for each i.
using KeyCensus = uint32_t[kMaxArrayBits + 1];

int Slice(uint32_t index) { return static_cast<int>(std::bit_width(index - 1)); }

// The largest power of two such that more than half of the array would be in use.
struct ArrayPlan {
  uint32_t size = 0;
  uint32_t keys = 0;  // that go there
};
ArrayPlan PlanArray(const KeyCensus& census, uint32_t integer_keys) {
  ArrayPlan plan;
  uint32_t below = 0;
  uint64_t size = 1;
  for (int i = 0; i <= kMaxArrayBits && size / 2 < integer_keys; ++i, size *= 2) {
    below += census[i];
    if (census[i] > 0 && below > size / 2) plan = {static_cast<uint32_t>(size), below};
    if (below == integer_keys) break;
  }
  return plan;
}

uint32_t HashNumber(double number) {
  if (number == 0) return 0;  // of -0, too
  uint32_t words[2];
  std::memcpy(words, &number, sizeof(words));
  return words[0] + words[1];
}

}  // namespace

uint32_t ArrayIndex(const Value& key) {
  if (!key.is_number() || !(key.number >= 1 && key.number <= kMaxArraySize)) return 0;
  const auto index = static_cast<uint32_t>(key.number);
  return index == key.number ? index : 0;
}

Table* NewTable(Heap& heap, size_t array_size, size_t node_count) {
  Table* table = heap.Create<Table>(Kind::kTable);
  if (array_size > 0 || node_count > 0) table->Resize(heap, array_size, node_count);
  return table;
}

uint32_t Table::MainPosition(Heap& heap, const Value& key) const {
  const uint32_t mask = node_count - 1;
  switch (key.type) {
    case Type::kString:
      return heap.HashOf(key.string) & mask;
    case Type::kBoolean:
      return key.boolean & mask;
    case Type::kNumber:
      return key.number == 0 ? 0 : HashNumber(key.number) % (mask | 1);
    case Type::kUserdata:
      return 0;
    default:
      return key.object->id % (mask | 1);
  }
}

const Value* Table::FindNode(Heap& heap, const Value& key) const {
  if (node_count == 0) return nullptr;
  uint64_t hops = 0;
  const uint32_t position = MainPosition(heap, key);
  heap.Touch(id, position);
  for (const Node* node = nodes + position;; node += node->next, ++hops) {
    if (RawEqual(node->key, key)) {
      if (hops > kUsualHops) heap.meter().Pay(Cost::kHopsToHit, hops);
      return &node->value;
    }
    if (node->next == 0) break;
  }
  heap.meter().Pay(Cost::kHopsToMiss, hops);
  return nullptr;
}

const Value& Table::Get(Heap& heap, const String* key) const {
  if (node_count == 0) return kNil;
  uint64_t hops = 0;
  const uint32_t position = heap.HashOf(key) & (node_count - 1);
  heap.Touch(id, position);
  for (const Node* node = nodes + position;; node += node->next, ++hops) {
    if (node->key.string == key && node->key.is_string()) {
      if (hops > kUsualHops) heap.meter().Pay(Cost::kHopsToHit, hops);
      return node->value;
    }
    if (node->next == 0) break;
  }
  heap.meter().Pay(Cost::kHopsToMiss, hops);
  return kNil;
}

const Value& Table::Get(Heap& heap, int64_t key) const {
  if (key >= 1 && key <= array_size) return array[key - 1];
  const Value* found = FindNode(heap, static_cast<double>(key));
  return found == nullptr ? kNil : *found;
}

const Value& Table::Get(Heap& heap, const Value& key) const {
  if (key.is_string()) return Get(heap, key.string);
  const uint32_t index = ArrayIndex(key);
  if (index != 0 && index <= array_size) {
    heap.Touch(id, index / kElementsPerPart);
    return array[index - 1];
  }
  const Value* found = key.is_nil() ? nullptr : FindNode(heap, key);
  return found == nullptr ? kNil : *found;
}

Value* Table::Slot(Heap& heap, const Value& key) {
  heap.Change(this);
  const uint32_t index = ArrayIndex(key);
  if (index != 0 && index <= array_size) {
    heap.Touch(id, index / kElementsPerPart);
    return &array[index - 1];
  }
  const Value* found = FindNode(heap, key);
  return found != nullptr ? const_cast<Value*>(found) : Insert(heap, key);
}

Node* Table::TakeFreeNode() {
  while (free > 0) {
    if (nodes[--free].key.is_nil()) return nodes + free;
  }
  return nullptr;
}

// A key lives in its main position, unless another one does that has the same: then it is chained
// to that one. One that is only there because it is chained gives way (Brent's variation).
Value* Table::Insert(Heap& heap, const Value& key) {
  Node* main = nodes == nullptr ? nullptr : nodes + MainPosition(heap, key);
  if (main == nullptr || !main->value.is_nil()) {
    Node* spare = nodes == nullptr ? nullptr : TakeFreeNode();
    if (spare == nullptr) {
      Rehash(heap, key);
      return Slot(heap, key);
    }
    Node* other = nodes + MainPosition(heap, main->key);
    if (other == main) {
      spare->next = main->next == 0 ? 0 : static_cast<int32_t>(main + main->next - spare);
      main->next = static_cast<int32_t>(spare - main);
      main = spare;
    } else {
      uint64_t hops = 0;
      for (; other + other->next != main; ++hops) other += other->next;
      heap.meter().Pay(Cost::kHopsToHit, hops);
      other->next = static_cast<int32_t>(spare - other);
      *spare = *main;
      if (main->next != 0) spare->next = static_cast<int32_t>(main + main->next - spare);
      main->next = 0;
      main->value = Value();
    }
  }
  main->key = key;
  return &main->value;
}

void Table::Rehash(Heap& heap, const Value& extra) {
  heap.meter().Pay(Cost::kRehash, uint64_t{array_size} + node_count);
  KeyCensus census = {};
  uint32_t integers = 0, keys = 1;
  auto count = [&](const Value& key) {
    if (const uint32_t index = ArrayIndex(key); index != 0) {
      ++census[Slice(index)];
      ++integers;
    }
  };
  for (uint32_t i = 0; i < array_size; ++i) {
    if (array[i].is_nil()) continue;
    ++census[Slice(i + 1)];
    ++integers;
    ++keys;
  }
  for (uint32_t i = 0; i < node_count; ++i) {
    // NOLINTNEXTLINE(clang-analyzer-core.CallAndMessage): there are node_count nodes
    if (nodes[i].value.is_nil()) continue;
    count(nodes[i].key);
    ++keys;
  }
  count(extra);
  const ArrayPlan plan = PlanArray(census, integers);
  Resize(heap, plan.size, keys - plan.keys);
}

void Table::ResizeArray(Heap& heap, size_t size) {
  Value* moved = size == 0 ? nullptr : heap.AllocateArray<Value>(size);
  const size_t kept = std::min<size_t>(size, array_size);
  std::copy_n(array, kept, moved);
  std::fill(moved + kept, moved + size, Value());
  heap.ReleaseArray(array, array_size);
  array = moved;
  array_size = static_cast<uint32_t>(size);
}

void Table::Resize(Heap& heap, size_t new_array_size, size_t new_node_count) {
  if (new_array_size > kMaxArraySize || new_node_count > kMaxArraySize) heap.Reserve(SIZE_MAX);
  Node* const old_nodes = nodes;
  const uint32_t old_count = node_count;
  const uint32_t count =
      new_node_count == 0 ? 0 : std::bit_ceil(static_cast<uint32_t>(new_node_count));
  Node* const fresh = count == 0 ? nullptr : heap.AllocateArray<Node>(count);
  std::fill(fresh, fresh + count, Node{});
  if (new_array_size > array_size) ResizeArray(heap, new_array_size);
  nodes = fresh;
  node_count = free = count;
  if (new_array_size < array_size) {
    const uint32_t old_size = std::exchange(array_size, static_cast<uint32_t>(new_array_size));
    for (uint32_t i = array_size; i < old_size; ++i) {
      if (!array[i].is_nil()) Set(heap, static_cast<double>(i + 1), array[i]);
    }
    array_size = old_size;
    ResizeArray(heap, new_array_size);
  }
  for (uint32_t i = old_count; i-- > 0;) {
    if (!old_nodes[i].value.is_nil()) Set(heap, old_nodes[i].key, old_nodes[i].value);
  }
  heap.ReleaseArray(old_nodes, old_count);
}

uint64_t Table::Length(Heap& heap) const {
  uint64_t present = 0, absent = array_size;  // t[present] ~= nil or 0, t[absent] == nil
  if (array_size == 0 || !array[array_size - 1].is_nil()) {
    if (node_count == 0) return array_size;
    present = array_size;
    for (absent = present + 1; !Get(heap, static_cast<int64_t>(absent)).is_nil(); absent *= 2) {
      present = absent;
      if (absent > kMaxArraySize) return present;
    }
  }
  heap.meter().Pay(Cost::kProbes, std::bit_width(absent) + std::bit_width(present));
  while (absent - present > 1) {
    const uint64_t middle = (present + absent) / 2;
    (Get(heap, static_cast<int64_t>(middle)).is_nil() ? absent : present) = middle;
  }
  return present;
}

bool Table::Next(Heap& heap, Value* key, Value* value) const {
  uint64_t at = ArrayIndex(*key);
  if (!key->is_nil() && (at == 0 || at > array_size)) {
    const Value* found = FindNode(heap, *key);
    if (found == nullptr) return false;
    const auto* node = reinterpret_cast<const Node*>(found);  // its first member
    at = array_size + static_cast<uint64_t>(node - nodes) + 1;
  }
  const uint64_t begin = at;
  *key = Value();
  *value = Value();
  for (; at < uint64_t{array_size} + node_count; ++at) {
    const Node* node = at < array_size ? nullptr : nodes + (at - array_size);
    const Value& there = node == nullptr ? array[at] : node->value;
    if (there.is_nil()) continue;
    *key = node == nullptr ? Value(static_cast<double>(at + 1)) : node->key;
    *value = there;
    break;
  }
  heap.meter().Pay(Cost::kNextKey, at - begin);
  return true;
}

void Table::CopyParts(Heap& heap) {
  if (array_size > 0) {
    const Value* const old = std::exchange(array, heap.AllocateArray<Value>(array_size));
    std::copy_n(old, array_size, array);
  }
  if (node_count > 0) {
    const Node* const old = std::exchange(nodes, heap.AllocateArray<Node>(node_count));
    std::copy_n(old, node_count, nodes);
  }
}

void Table::ReleaseParts(Heap& heap) {
  heap.ReleaseArray(array, array_size);
  heap.ReleaseArray(nodes, node_count);
}

}  // namespace kdb::script
