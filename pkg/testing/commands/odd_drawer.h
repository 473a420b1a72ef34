// Draws the commands that are compared with Redis 7.0: mostly sensible ones, and some with odd or
// missing arguments. The same seed and calls give the same commands.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "pkg/testing/commands/forms.h"

namespace kdb::testing {

// Not thread-safe.
class OddDrawer : private FormExpander {
 public:
  // `form_class` is "executors" or "proxies".
  OddDrawer(uint64_t seed, std::string_view form_class)
      : FormExpander(seed, /*members=*/6, form_class), forms_(FormsOf(form_class)) {}

  // Returns a command of any form of the class.
  std::vector<std::string> Next() { return Draw(forms_[random_.Uniform(forms_.size())]); }
  // The form need not be in the file, but it must begin with the name of a command.
  std::vector<std::string> Draw(std::string_view form);

 private:
  void Append(const std::string& word, std::vector<std::string>* args) override;
  std::string Placeholder(const std::string& word);
  void Spoil(size_t first, std::vector<std::string>* args);
  std::string AnyCase(std::string word);
  std::string Damaged(std::string payload);

  const Forms forms_;
  int64_t later_ = 0;
};

}  // namespace kdb::testing
