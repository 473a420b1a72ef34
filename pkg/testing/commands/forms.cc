#include "pkg/testing/commands/forms.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "absl/strings/str_split.h"
#include "pkg/base/check.h"

namespace kdb::testing {
namespace {

int64_t WholeNumber(std::string_view text, int base = 10) {
  int64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number, base);
  KDB_CHECK(error == std::errc() && end == text.data() + text.size(), "not a number: {}", text);
  return number;
}

// The position of the ">" that closes the text's first character.
size_t ClosingBracket(std::string_view text) {
  size_t at = 0;
  for (int depth = 1; depth > 0;) {
    at = text.find_first_of("<>", at + 1);
    KDB_CHECK(at != text.npos, "a bracket is not closed: {}", text);
    depth += text[at] == '<' ? 1 : -1;
  }
  return at;
}

// Removes the escape that the text begins with, and returns its character.
char TakeEscape(std::string_view* text) {
  const std::string_view escape = text->substr(0, text->starts_with("\\x") ? 4 : 2);
  text->remove_prefix(escape.size());
  if (escape.size() == 4) return static_cast<char>(WholeNumber(escape.substr(2), 16));
  if (escape == "\\n") return '\n';
  if (escape == "\\r") return '\r';
  KDB_CHECK(escape == "\\\\", "unknown escape {}", escape);
  return '\\';
}

}  // namespace

FormExpander::FormExpander(uint64_t seed, uint64_t members, std::string_view form_class)
    : random_(seed), members_(members), form_class_(FindFormClass(form_class)) {
  KDB_CHECK(form_class_ != nullptr, "forms.txt has no class {}", form_class);
}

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
  if (word != "$fields" && word != "$pairs") {
    return args->push_back(word.size() == 2 && word[0] == '$' ? Value(word[1]) : word);
  }
  const bool pairs = word == "$pairs";
  const std::vector<std::string> fields = Expand(pairs ? "+$m,$v" : "+$m");
  args->insert(args->end(), {"fields", std::to_string(fields.size() / (pairs ? 2 : 1))});
  args->insert(args->end(), fields.begin(), fields.end());
}

// `range` is "5" or "-3..3".
std::string FormExpander::Number(std::string_view range) {
  const size_t dots = range.find("..");
  if (dots == range.npos) return std::to_string(WholeNumber(range));
  return Between(WholeNumber(range.substr(0, dots)), WholeNumber(range.substr(dots + 2)));
}

// Removes a leading "5*" or "0..3*" and returns the count, or 1.
uint64_t FormExpander::TakeCount(std::string_view* text) {
  const size_t end = text->find_first_not_of("0123456789.");
  if (end == 0 || end >= text->size() - 1 || (*text)[end] != '*') return 1;
  const uint64_t count = WholeNumber(Number(text->substr(0, end)));
  text->remove_prefix(end + 1);
  return count;
}

// `text` is what stands between angle brackets.
std::string FormExpander::Inserted(std::string_view text) {
  if (text.starts_with('$')) return Expand(text).at(0);
  if (text.find('*') == text.npos) return Number(text);
  std::string repeated;
  for (uint64_t times = TakeCount(&text); times > 0; --times) repeated += Literal(text);
  return repeated;
}

std::string FormExpander::Literal(std::string_view text) {
  std::string literal;
  while (!text.empty()) {
    if (text[0] == '\\') {
      literal += TakeEscape(&text);
    } else if (text[0] == '<') {
      const size_t end = ClosingBracket(text);
      literal += Inserted(text.substr(1, end - 1));
      text.remove_prefix(end + 1);
    } else {
      literal += text[0];
      text.remove_prefix(1);
    }
  }
  return literal;
}

std::vector<std::string> FormExpander::Defined(const std::string& name,
                                               const Definition& definition) {
  if (const auto kept = kept_.find(name); kept != kept_.end()) return kept->second;
  const std::vector<std::string_view>& all = definition.alternatives;
  std::vector<std::string> words = Expand(all[random_.Uniform(all.size())]);
  if (definition.kept) kept_[name] = words;
  return words;
}

void FormExpander::AppendChoice(const std::string& word, std::vector<std::string>* args) {
  const std::string literal = Literal(word);
  if (!word.starts_with('$') && literal != word) return args->push_back(literal);
  const auto definition = form_class_->definitions.find(literal);
  if (definition == form_class_->definitions.end()) return Append(literal, args);
  const std::vector<std::string> words = Defined(literal, definition->second);
  args->insert(args->end(), words.begin(), words.end());
}

void FormExpander::ExpandGroup(std::string_view word, std::vector<std::string>* args) {
  if (word[0] == '"') return args->push_back(Literal(word.substr(1, word.size() - 2)));
  uint64_t times = TakeCount(&word);
  if (word[0] == '?') times = random_.Uniform(2);
  if (word[0] == '+') times += random_.Uniform(random_.OneIn(4) ? members_ : 3);
  if (word[0] == '?' || word[0] == '+') word.remove_prefix(1);
  const std::vector<std::string> group = absl::StrSplit(std::string(word), ',');
  for (uint64_t done = 0; done < times; ++done) {
    // Only the first repetition uses the form's kept values.
    decltype(kept_) of_form;
    if (done > 0) std::swap(of_form, kept_);
    for (const std::string& choices : group) AppendChoice(Pick(choices), args);
    if (done > 0) std::swap(of_form, kept_);
  }
}

std::vector<std::string> FormExpander::Expand(std::string_view step) {
  std::vector<std::string> args;
  for (const std::string_view word : FormWords(step)) ExpandGroup(word, &args);
  return args;
}

}  // namespace kdb::testing
