// The space-saving algorithm keeps the frequent items of a stream in a few places. A new item
// replaces the lightest one, and inherits its weight.
#pragma once

#include <algorithm>
#include <cstddef>
#include <utility>
#include <vector>

namespace kdb {

// An Item has `count`, a lower bound, and `weight`, an upper one. Returns the item's place.
template <typename Item, typename Same>
Item& AddToSketch(std::vector<Item>& sketch, size_t places, Item more, Same same) {
  for (Item& known : sketch) {
    if (!same(known, more)) continue;
    known.count += more.count;
    known.weight += more.weight;
    return known;
  }
  if (sketch.size() < places) return sketch.emplace_back(std::move(more));
  Item& lightest = *std::ranges::min_element(sketch, {}, &Item::weight);
  more.weight += lightest.weight;
  return lightest = std::move(more);
}

}  // namespace kdb
