// For tests: random commands of collections, mostly valid, on few keys.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/random.h"

namespace kdb::exec {

class CollectionGenerator {
 public:
  // Hashes, sets and sorted sets get up to `members` different ones.
  CollectionGenerator(uint64_t seed, uint64_t members) : random_(seed), members_(members) {}

  std::vector<std::string> Next();
  // Whether it makes this command, by its name in the table.
  static bool Makes(std::string_view name);

 private:
  void Expand(std::string_view word, std::vector<std::string>* args);
  std::string Value(char kind);
  std::string Member();
  std::string Pick(std::string_view choices);

  Random random_;
  const uint64_t members_;
};

}  // namespace kdb::exec
