// The requests of resp_group_bench: commands in RESP, in which placeholders are drawn anew for each
// request. The text between them is encoded once, so that the client takes little CPU.
#pragma once

#include <cstdint>
#include <random>
#include <span>
#include <string>
#include <vector>

namespace kdb::bench {

inline constexpr char kPlaceholderHelp[] =
    "@key: a random key of 16 bytes. @low: one in slots 0-511. @high: one in the other slots. "
    "@member: a random member of 13 bytes. @number: a random number below --keys. "
    "@next: 1, 2, 3 and so on. @same: the last word with a placeholder, again";

// Not thread-safe.
class RequestMaker {
 public:
  // Spaces separate the words of a command, except inside double quotes. A word may contain one
  // placeholder. Random numbers are below `keys`.
  RequestMaker(std::span<const std::string> commands, uint64_t keys, uint64_t seed);

  // Returns all commands. The text is valid until the next call.
  const std::string& Next();

 private:
  enum class Placeholder { kKey, kLow, kHigh, kMember, kNumber, kNext, kSame };

  // A word with a placeholder, and the encoded text before that word.
  struct Piece {
    std::string encoded;
    std::string prefix;
    Placeholder placeholder = Placeholder::kKey;
    std::string suffix;
  };

  void AddWord(const std::string& word);
  void Draw(Placeholder placeholder, std::string* word);
  void DrawInHalf(bool high, std::string* word);

  uint64_t keys_;
  std::mt19937_64 random_;
  uint64_t counter_ = 0;
  std::vector<Piece> pieces_;
  std::string tail_;  // the encoded text after the last piece
  std::string word_;
  std::string request_;
};

}  // namespace kdb::bench
