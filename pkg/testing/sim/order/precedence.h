// Says which calls must take effect before which. A serial order exists if there is no cycle.
#pragma once

#include <cstddef>
#include <vector>

namespace kdb::order {

class Precedence {
 public:
  explicit Precedence(size_t calls);

  void Order(size_t first, size_t second);
  // Puts `first` before the call `from` and all later ones, if there are any.
  void OrderBeforeAll(size_t first, size_t from);
  // The call precedes nothing any more, so it is in no cycle.
  void Drop(size_t call) { later_[call].clear(); }

  // Returns a short cycle in which each call precedes the next, or nothing.
  std::vector<size_t> FindCycle() const;

 private:
  std::vector<size_t> AnyCycle() const;
  std::vector<size_t> ShortestCycleThrough(size_t call) const;

  size_t calls_;
  // The calls come first. A chain of further nodes stands for the moments when they were sent.
  std::vector<std::vector<size_t>> later_;
};

}  // namespace kdb::order
