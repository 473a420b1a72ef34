// table.sort
#pragma once

#include <cstdint>

#include "pkg/script/table.h"
#include "pkg/script/vm.h"

namespace kdb::script {

// The quicksort of Lua 5.1 (README.md has its notice). Its exact order of comparisons decides where
// equal elements end up.
class TableSorter {
 public:
  // `less`: a function, or nil for <. The caller's stack holds it and the table.
  TableSorter(Vm& vm, Table* table, const Value& less) : vm_(vm), table_(table), less_(less) {}

  void Sort(int64_t low, int64_t high);

 private:
  Value At(int64_t i) const { return table_->Get(vm_.heap(), i); }
  void Store(int64_t i, const Value& value) { vm_.RawSet(table_, static_cast<double>(i), value); }
  void Swap(int64_t i, int64_t j);
  bool Less(const Value& a, const Value& b);
  void SwapIfLess(int64_t i, int64_t j);
  int64_t Partition(int64_t low, int64_t high);

  Vm& vm_;
  Table* const table_;
  const Value less_;
};

}  // namespace kdb::script
