#include "pkg/redis/glob.h"

#include <array>
#include <cstddef>
#include <utility>
#include <vector>

#include "pkg/redis/ascii.h"

namespace kdb::redis {
namespace {

constexpr int64_t kComparisonsPerReport = 4096;

// Search may compare so often for each byte of the pattern and the text before Sweep takes over.
constexpr int64_t kSearchEffort = 4;

class Matcher {
 public:
  Matcher(std::string_view pattern, bool ignore_case, absl::FunctionRef<bool(int64_t)> spend)
      : pattern_(pattern), ignore_case_(ignore_case), spend_(spend) {}

  bool Matches(std::string_view text) {
    const bool matches = Search(text);
    return Report() && matches;
  }

  // Gives the same result as Matches, but follows all tokens at once, 64 in a word. Bit i of a set
  // says that the first i tokens match the text so far.
  bool Sweep(std::string_view text) {
    std::vector<size_t> tokens;  // where each begins; stars are none
    Bits stars(text.size() / 64 + 1);
    for (pattern_at_ = 0; pattern_at_ < pattern_.size();) {
      if (Star()) {
        Set(stars, tokens.size());
        SkipStars();
        continue;
      }
      if (tokens.size() == text.size()) return false;
      tokens.push_back(pattern_at_);
      Token('\0');
    }
    std::array<Bits, 256> takers;
    Bits matched(tokens.size() / 64 + 1);
    Set(matched, 0);
    for (const char c : text) {
      Bits& takes = takers[static_cast<unsigned char>(c)];
      if (takes.empty()) takes = TokensThatTake(c, tokens);
      uint64_t carry = 0;
      for (size_t i = 0; i < matched.size(); ++i) {
        const uint64_t advanced = matched[i] & takes[i];
        matched[i] = (matched[i] & stars[i]) | advanced << 1 | carry;
        carry = advanced >> 63;
      }
    }
    return (matched.back() >> tokens.size() % 64 & 1) != 0;
  }

 private:
  using Bits = std::vector<uint64_t>;

  static void Set(Bits& bits, size_t i) { bits[i / 64] |= uint64_t{1} << i % 64; }

  Bits TokensThatTake(char c, const std::vector<size_t>& tokens) {
    Bits takes(tokens.size() / 64 + 1);
    for (size_t i = 0; i < tokens.size(); ++i) {
      pattern_at_ = tokens[i];
      if (Token(c)) Set(takes, i);
    }
    return takes;
  }

  bool Report() { return spend_(std::exchange(comparisons_, 0)); }

  // Every token but a star takes exactly one byte. So when the tokens behind a star do not match,
  // only the last star needs to try a longer stretch: an earlier one could not do better.
  bool Search(std::string_view text) {
    if (text.empty()) return pattern_.empty() || pattern_ == "*";
    size_t at = 0;
    size_t star_text = text.npos;  // where the text behind the last star begins
    size_t star_pattern = 0;
    while (at < text.size()) {
      if (++comparisons_ >= kComparisonsPerReport && !Report()) return false;
      if (Star()) {
        SkipStars();
        if (pattern_at_ == pattern_.size()) return true;
        star_pattern = pattern_at_;
        star_text = at;
      } else if (pattern_at_ < pattern_.size() && Token(text[at])) {
        ++at;
      } else {
        if (star_text == text.npos) return false;
        pattern_at_ = star_pattern;
        at = ++star_text;
      }
    }
    SkipStars();
    return pattern_at_ == pattern_.size();
  }

  bool Star() const { return pattern_at_ < pattern_.size() && pattern_[pattern_at_] == '*'; }
  void SkipStars() {
    for (; Star(); ++pattern_at_) ++comparisons_;
  }

  bool Equal(char a, char b) const { return ignore_case_ ? ToLower(a) == ToLower(b) : a == b; }

  // Whether the token at pattern_at_ takes `c`; moves behind it.
  bool Token(char c) {
    switch (pattern_[pattern_at_]) {
      case '?':
        ++pattern_at_;
        return true;
      case '[':
        ++pattern_at_;
        return Class(c);
      case '\\':
        if (pattern_at_ + 1 < pattern_.size()) ++pattern_at_;
        break;
      default:
        break;
    }
    return Equal(pattern_[pattern_at_++], c);
  }

  // Behind the opening bracket. The end of the pattern closes the class, too.
  bool Class(char c) {
    const bool negated = pattern_at_ < pattern_.size() && pattern_[pattern_at_] == '^';
    if (negated) ++pattern_at_;
    bool match = false;
    while (pattern_at_ < pattern_.size() && pattern_[pattern_at_] != ']') {
      ++comparisons_;
      const std::string_view rest = pattern_.substr(pattern_at_);
      if (rest[0] == '\\' && rest.size() >= 2) {
        match |= rest[1] == c;
        pattern_at_ += 2;
      } else if (rest.size() >= 3 && rest[1] == '-') {
        match |= InRange(rest[0], rest[2], c);
        pattern_at_ += 3;
      } else {
        match |= Equal(rest[0], c);
        pattern_at_ += 1;
      }
    }
    if (pattern_at_ < pattern_.size()) ++pattern_at_;
    return match != negated;
  }

  bool InRange(char from, char to, char c) const {
    signed char low = static_cast<signed char>(from);
    signed char high = static_cast<signed char>(to);
    if (low > high) std::swap(low, high);
    signed char byte = static_cast<signed char>(c);
    if (ignore_case_) {
      low = static_cast<signed char>(ToLower(static_cast<char>(low)));
      high = static_cast<signed char>(ToLower(static_cast<char>(high)));
      byte = static_cast<signed char>(ToLower(c));
    }
    return byte >= low && byte <= high;
  }

  const std::string_view pattern_;
  const bool ignore_case_;
  const absl::FunctionRef<bool(int64_t)> spend_;
  size_t pattern_at_ = 0;
  int64_t comparisons_ = 0;  // since the last report
};

// Usual patterns need about one comparison a byte. Those that would need the product of both
// lengths are swept instead.
bool MatchWithoutPrice(std::string_view pattern, std::string_view text, bool ignore_case) {
  int64_t left =
      kComparisonsPerReport + kSearchEffort * static_cast<int64_t>(pattern.size() + text.size());
  const auto spend = [&left](int64_t comparisons) { return (left -= comparisons) >= 0; };
  Matcher matcher(pattern, ignore_case, spend);
  return matcher.Matches(text) || (left < 0 && matcher.Sweep(text));
}

}  // namespace

bool GlobMatch(std::string_view pattern, std::string_view text) {
  return MatchWithoutPrice(pattern, text, /*ignore_case=*/false);
}

bool GlobMatch(std::string_view pattern, std::string_view text,
               absl::FunctionRef<bool(int64_t comparisons)> spend) {
  return Matcher(pattern, false, spend).Matches(text);
}

bool GlobMatchIgnoreCase(std::string_view pattern, std::string_view text) {
  return MatchWithoutPrice(pattern, text, /*ignore_case=*/true);
}

std::string GlobPrefix(std::string_view pattern, bool* exact) {
  std::string prefix;
  for (size_t i = 0; i < pattern.size(); ++i) {
    char c = pattern[i];
    if (c == '*' || c == '?' || c == '[') {
      *exact = false;
      return prefix;
    }
    if (c == '\\' && i + 1 < pattern.size()) c = pattern[++i];
    prefix.push_back(c);
  }
  *exact = true;
  return prefix;
}

}  // namespace kdb::redis
