#include "pkg/script/table_sort.h"

namespace kdb::script {

bool TableSorter::Less(const Value& a, const Value& b) {
  vm_.meter().Pay(Cost::kSortComparison);
  return less_.is_nil() ? vm_.Less(a, b) : vm_.Call(less_, a, b).truthy();
}

void TableSorter::Swap(int64_t i, int64_t j) {
  const Value a = At(i), b = At(j);
  Store(i, b);
  Store(j, a);
}

// Puts the smaller one first, where i < j.
void TableSorter::SwapIfLess(int64_t i, int64_t j) {
  if (Less(At(j), At(i))) Swap(i, j);
}

void TableSorter::Sort(int64_t low, int64_t high) {
  while (low < high) {
    SwapIfLess(low, high);
    if (high - low == 1) return;
    const int64_t middle = (low + high) / 2;
    if (Less(At(middle), At(low))) {
      Swap(middle, low);
    } else {
      SwapIfLess(middle, high);
    }
    if (high - low == 2) return;
    const int64_t pivot = Partition(low, high);
    // The smaller part by recursion, which so is never deep.
    if (pivot - low < high - pivot) {
      Sort(low, pivot - 1);
      low = pivot + 1;
    } else {
      Sort(pivot + 1, high);
      high = pivot - 1;
    }
  }
}

// Moves what is less than the middle element before it; returns where that is then.
int64_t TableSorter::Partition(int64_t low, int64_t high) {
  const Value pivot = At((low + high) / 2);
  vm_.Push(pivot);  // a comparison may take it out of the table
  Swap((low + high) / 2, high - 1);
  int64_t i = low, j = high - 1;
  while (true) {
    while (Less(At(++i), pivot)) {
      if (i > high) vm_.Throw("invalid order function for sorting");
    }
    while (Less(pivot, At(--j))) {
      if (j < low) vm_.Throw("invalid order function for sorting");
    }
    if (j < i) break;
    Swap(i, j);
  }
  Swap(high - 1, i);
  vm_.Pop(1);
  return i;
}

}  // namespace kdb::script
