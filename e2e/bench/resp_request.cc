#include "e2e/bench/resp_request.h"

#include <fmt/format.h>

#include <array>
#include <iomanip>
#include <sstream>
#include <string_view>
#include <utility>

#include "pkg/shard/slot.h"

namespace kdb::bench {
namespace {

constexpr size_t kDigits = 12;  // as in redis-benchmark

void AppendNumber(uint64_t number, size_t width, std::string* out) {
  const fmt::format_int digits(number);
  if (digits.size() < width) out->append(width - digits.size(), '0');
  out->append(digits.data(), digits.size());
}

void AppendBulk(std::string_view word, std::string* out) {
  out->push_back('$');
  AppendNumber(word.size(), 0, out);
  out->append("\r\n").append(word).append("\r\n");
}

std::vector<std::string> Words(const std::string& command) {
  std::vector<std::string> words;
  std::istringstream in(command);
  for (std::string word; in >> std::quoted(word);) words.push_back(word);
  return words;
}

}  // namespace

RequestMaker::RequestMaker(std::span<const std::string> commands, uint64_t keys, uint64_t seed)
    : keys_(keys), random_(seed) {
  for (const std::string& command : commands) {
    const std::vector<std::string> words = Words(command);
    tail_ += fmt::format("*{}\r\n", words.size());
    for (const std::string& word : words) AddWord(word);
  }
}

void RequestMaker::AddWord(const std::string& word) {
  static constexpr std::array<std::pair<std::string_view, Placeholder>, 7> kNames = {
      {{"@key", Placeholder::kKey},
       {"@low", Placeholder::kLow},
       {"@high", Placeholder::kHigh},
       {"@member", Placeholder::kMember},
       {"@number", Placeholder::kNumber},
       {"@next", Placeholder::kNext},
       {"@same", Placeholder::kSame}}};
  for (const auto& [name, placeholder] : kNames) {
    const size_t at = word.find(name);
    if (at == word.npos) continue;
    pieces_.push_back({.encoded = std::exchange(tail_, {}),
                       .prefix = word.substr(0, at),
                       .placeholder = placeholder,
                       .suffix = word.substr(at + name.size())});
    return;
  }
  AppendBulk(word, &tail_);
}

const std::string& RequestMaker::Next() {
  request_.clear();
  for (const Piece& piece : pieces_) {
    request_ += piece.encoded;
    if (piece.placeholder != Placeholder::kSame) word_ = piece.prefix;
    Draw(piece.placeholder, &word_);
    word_ += piece.suffix;
    AppendBulk(word_, &request_);
  }
  return request_ += tail_;
}

void RequestMaker::Draw(Placeholder placeholder, std::string* word) {
  switch (placeholder) {
    case Placeholder::kKey:
      return AppendNumber(random_() % keys_, kDigits, &word->append("key:"));
    case Placeholder::kLow:
    case Placeholder::kHigh:
      return DrawInHalf(placeholder == Placeholder::kHigh, word);
    case Placeholder::kMember:
      return AppendNumber(random_() % keys_, kDigits, &word->append("m"));
    case Placeholder::kNumber:
      return AppendNumber(random_() % keys_, 0, word);
    case Placeholder::kNext:
      return AppendNumber(++counter_, 0, word);
    case Placeholder::kSame:
      return;
  }
}

// Takes the next key that fits. It may lie beyond `keys_`, so the search always ends.
void RequestMaker::DrawInHalf(bool high, std::string* word) {
  for (uint64_t number = random_() % keys_;; ++number) {
    std::string key = "key:";
    AppendNumber(number, kDigits, &key);
    if ((shard::SlotOf(key) >= shard::kSlots / 2) == high) {
      *word += key;
      return;
    }
  }
}

}  // namespace kdb::bench
