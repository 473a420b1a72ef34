// For tests: random commands of collections, mostly valid, on few keys.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/random.h"

namespace kdb::exec {

// Patterns of commands. collection_generator_test.cc explains their syntax.
using Forms = std::span<const std::string_view>;

// The forms for hashes, lists, sets, sorted sets and databases.
Forms CollectionForms();
// Whether a form makes this command, by its name in the table.
bool Makes(Forms forms, std::string_view name);

class CollectionGenerator {
 public:
  // Hashes, sets and sorted sets get up to `members` different ones.
  CollectionGenerator(Forms forms, uint64_t seed, uint64_t members)
      : forms_(forms), random_(seed), members_(members) {}

  std::vector<std::string> Next();

 private:
  void Expand(std::string_view word, std::vector<std::string>* args);
  std::string Value(char kind);
  std::string Member();
  std::string Pick(std::string_view choices);

  Forms forms_;
  Random random_;
  const uint64_t members_;
  uint64_t stream_ms_ = 1;  // of the newest id
};

}  // namespace kdb::exec
