#include "pkg/testing/commands/forms.h"

#include <algorithm>

#include "absl/strings/str_split.h"
#include "pkg/redis/words.h"

namespace kdb::testing {

std::string FormExpander::Pick(std::string_view choices) {
  const std::vector<std::string> all = absl::StrSplit(std::string(choices), '|');
  return all[random_.Uniform(all.size())];
}

std::string FormExpander::Between(int64_t low, int64_t high) {
  return std::to_string(
      low + static_cast<int64_t>(random_.Uniform(static_cast<uint64_t>(high - low + 1))));
}

std::string FormExpander::Member() {
  const uint64_t number = random_.Uniform(members_);
  if (number == 3) return "";
  if (number % 17 == 5) return std::string(150, 'm') + std::to_string(number);
  return (number % 3 == 0 ? "m" : "") + std::to_string(number);
}

// No expression draws twice, because compilers differ in which operand they evaluate first.
std::string FormExpander::Value(char kind) {
  const bool odd = random_.OneIn(20);
  std::string tail;
  switch (kind) {
    case 'G':  // geo
    case 'P':  // HyperLogLog
    case 'T':  // stream
    case 'H':
    case 'L':
    case 'S':
    case 'Z':
      return odd ? Value('K') : kind + Between(1, 3);
    case 'K':
      tail = Between(1, 3);
      return Pick("H|L|S|Z|other") + tail;
    case 'X':  // a sorted set whose scores are all 0
      return "X" + Between(1, 2);
    case 'm':
      return Member();
    case 'v':
      return odd ? Pick("1.5|9223372036854775807|" + std::string(300, 'v')) : Member();
    case 'i':
      if (odd) return Pick("9223372036854775807|-9223372036854775807|-9223372036854775808");
      return random_.OneIn(2) ? Between(-4, 4) : Between(-100, 100);
    case 'c':
      return odd ? Pick("0|-1|1000|9223372036854775807") : Between(1, 5);
    case 'r':
      return odd ? Pick("1000|9223372036854775807|-9223372036854775808") : Between(-8, 8);
    case 's':
      if (odd)
        return Pick("inf|-inf|+inf|nan|1e400|1e-400|1e300|0x10| 1|1e22|1e-7|0.1|123456.789|1e17");
      tail = Pick("||.5|.25");
      return Between(-5, 5) + tail;
    case 'b':
      tail = random_.OneIn(3) ? Pick("-inf|+inf") : Value('s');
      return Pick("|(") + tail;
    case 'l':
      if (random_.OneIn(3)) return Pick("-|+|-|+|a|+a|");
      tail = Member();
      return Pick("[|(") + tail;
    case 'p':
      return Pick("*|m*|?|*1*");
    case 't':
      return odd ? Pick("-1|a|1e100|") : Pick("0|1|0.5");
    default:
      return StreamValue(kind, odd);
  }
}

std::string FormExpander::StreamValue(char kind, bool odd) {
  std::string tail;
  switch (kind) {
    case 'g':
      return Pick("g1|g1|g2");
    case 'u':
      return Pick("ann|bob|");
    case 'n':
      tail = Pick("-*|-*|-*|-2|");
      return std::to_string(random_.OneIn(4) ? ++stream_ms_ : stream_ms_) + tail;
    case 'd':
      if (odd) return Pick("0|0-0|0-1|1-|-|+|a|1-1-1|1-18446744073709551615");
      tail = Pick("|-0|-1|-2");
      return std::to_string(stream_ms_ - random_.Uniform(std::min(stream_ms_, members_))) + tail;
    case 'e':
      if (random_.OneIn(2)) return Pick("-|+");
      tail = Value('d');
      return Pick("|(") + tail;
    default:
      return odd ? Pick("16|-1|a|15|99999999999") : Between(0, 1);
  }
}

void FormExpander::Append(const std::string& word, std::vector<std::string>* args) {
  args->push_back(word.size() == 2 && word[0] == '$' ? Value(word[1]) : word);
}

void FormExpander::ExpandGroup(std::string_view word, std::vector<std::string>* args) {
  uint64_t times = 1;
  if (word[0] == '?') times = random_.Uniform(2);
  if (word[0] == '+') times += random_.Uniform(random_.OneIn(4) ? members_ : 3);
  if (word[0] == '?' || word[0] == '+') word.remove_prefix(1);
  const std::vector<std::string> group = absl::StrSplit(std::string(word), ',');
  for (; times > 0; --times) {
    for (const std::string& choices : group) Append(Pick(choices), args);
  }
}

std::vector<std::string> FormExpander::Expand(std::string_view form) {
  std::vector<std::string> args;
  for (const std::string_view word : redis::Words(form)) ExpandGroup(word, &args);
  return args;
}

}  // namespace kdb::testing
