// Guesses which keys a script will use, if it finds them one by one.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace kdb::rounds {

// For one op. Not thread-safe.
class PrefixGuess {
 public:
  // A prefix usually borrows all slots, so an op must first show that it needs many runs.
  static constexpr size_t kRunsBeforeGuess = 16;

  // Takes the first key that a run has missed. Now and then it returns a prefix of that key.
  std::optional<std::string> Note(std::string_view key);
  // A prefix had too many keys. There will be no more guesses.
  void GiveUp() { given_up_ = true; }

 private:
  std::vector<std::string> keys_;
  bool given_up_ = false;
};

}  // namespace kdb::rounds
