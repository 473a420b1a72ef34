// For tests: random Lua programs. Most run to their end, some fail on the way; what they return, or
// their error, shows what happened.
#pragma once

#include <cstdint>
#include <string>

#include "pkg/base/random.h"

namespace kdb::exec {

class ScriptGenerator {
 public:
  explicit ScriptGenerator(uint64_t seed) : random_(seed) {}

  std::string Next();

 private:
  std::string Block(int depth);
  std::string Statement(int depth);
  std::string Loop(int depth);
  std::string Number(int depth);
  std::string Text(int depth);
  std::string Condition(int depth);
  std::string Any(int depth);  // of any type: some operations on it fail
  std::string Variable() { return std::string(1, static_cast<char>('a' + random_.Uniform(5))); }
  template <size_t n>
  std::string OneOf(const char* const (&words)[n]) {
    return words[random_.Uniform(n)];
  }

  Random random_;
  int loops_ = 0;
  bool in_function_ = false;
};

}  // namespace kdb::exec
