// For tests: random commands of collections, mostly valid, on few keys.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "pkg/testing/commands/forms.h"

namespace kdb::exec {

using kdb::testing::Forms;
using kdb::testing::FormsOf;

// Whether a form makes this command, by its name in the table.
bool Makes(Forms forms, std::string_view name);

// Draws from the forms, and spoils some commands.
class CollectionGenerator : private kdb::testing::FormExpander {
 public:
  CollectionGenerator(Forms forms, uint64_t seed, uint64_t members, bool spoils = true)
      : FormExpander(seed, members, "comparisons"), forms_(forms), spoils_(spoils) {}

  std::vector<std::string> Next();

 private:
  Forms forms_;
  bool spoils_;
};

}  // namespace kdb::exec
