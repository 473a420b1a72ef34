#include "pkg/rounds/prefix_guess.h"

#include <algorithm>
#include <functional>

#include "absl/strings/ascii.h"
#include "pkg/wire/loan.h"

namespace kdb::rounds {
namespace {

constexpr size_t kRunsBetweenGuesses = 4;

// A script may use several families of keys, such as "user:N" and "order:N". The last key's nearest
// relatives show where its family's name ends. The result is common to that family.
std::string PrefixOfFamily(const std::vector<std::string>& keys) {
  const std::string& last = keys.back();
  std::vector<size_t> shared;
  for (const std::string& key : keys) {
    shared.push_back(static_cast<size_t>(std::ranges::mismatch(last, key).in1 - last.begin()));
  }
  std::ranges::sort(shared, std::greater());
  auto byte_before = [&last](size_t end) { return static_cast<unsigned char>(last[end - 1]); };
  size_t name = shared[kRunsBetweenGuesses - 1];
  while (name > 1 && absl::ascii_isalnum(byte_before(name))) --name;
  while (shared.back() < name) shared.pop_back();
  // Ids that count up share their first digits only for a while.
  size_t length = shared.back();
  while (length > 0 && absl::ascii_isdigit(byte_before(length))) --length;
  return last.substr(0, length);
}

}  // namespace

std::optional<std::string> PrefixGuess::Note(std::string_view key) {
  if (given_up_) return std::nullopt;
  keys_.emplace_back(key.substr(0, wire::kMaxPrefixBytes));
  if (keys_.size() < kRunsBeforeGuess || keys_.size() % kRunsBetweenGuesses != 0)
    return std::nullopt;
  return PrefixOfFamily(keys_);
}

}  // namespace kdb::rounds
