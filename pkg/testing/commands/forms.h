// Forms are patterns of commands, such as "lpos $L $m ?rank,$i". Tests draw commands from them.
//
// `$x` is a value (see FormExpander::Value), and `a|b` a choice. Commas join a group of arguments,
// which `?` makes optional and `+` repeats.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/random.h"

namespace kdb::testing {

using Forms = std::span<const std::string_view>;

// The forms for hashes, lists, sets, sorted sets and databases that are compared with Redis.
Forms CollectionForms();
// The forms of all other commands. They use the placeholders of CommandDrawer, too.
Forms DrawerForms();
// More of those: the commands and options of kHoldLevel.
Forms NewerForms();

class FormExpander {
 public:
  // Hashes, sets and sorted sets get up to `members` different ones.
  FormExpander(uint64_t seed, uint64_t members) : random_(seed), members_(members) {}
  virtual ~FormExpander() = default;

  std::vector<std::string> Expand(std::string_view form);

 protected:
  // Appends what one word of a form stands for, after its choice was made.
  virtual void Append(const std::string& word, std::vector<std::string>* args);
  std::string Value(char kind);
  std::string Member();
  std::string Pick(std::string_view choices);
  std::string Between(int64_t low, int64_t high);

  Random random_;
  const uint64_t members_;
  uint64_t stream_ms_ = 1;  // of the newest id

 private:
  void ExpandGroup(std::string_view word, std::vector<std::string>* args);
  std::string StreamValue(char kind, bool odd);
};

}  // namespace kdb::testing
