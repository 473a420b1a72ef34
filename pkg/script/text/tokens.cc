#include "pkg/script/text/tokens.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace kdb::script {
namespace {

// The `=` in a table constructor, which assigns to no variable.
constexpr int kFieldSign = Tokens::kField + 1;

// `repeat` needs no match, because an expression can hold it only inside a function.
std::optional<int> CloserOf(int kind) {
  if (kind == '(') return ')';
  if (kind == '[') return ']';
  if (kind == '{') return '}';
  if (kind == kFunctionWord || kind == kDo || kind == kIf) return kEnd;
  return std::nullopt;
}

bool IsCloser(int kind) { return kind == ')' || kind == ']' || kind == '}' || kind == kEnd; }

}  // namespace

std::string_view WithoutShebang(std::string_view source) {
  if (source.starts_with("#!")) source.remove_prefix(std::min(source.find('\n'), source.size()));
  return source;
}

std::optional<Tokens> Tokens::Read(std::string_view source) {
  Tokens tokens;
  Lexer lexer(WithoutShebang(source), "script");
  try {
    for (lexer.Next(); lexer.token() != kEndOfText; lexer.Next()) tokens.Append(lexer.current());
  } catch (const SyntaxError&) {
    return std::nullopt;
  }
  if (!tokens.MatchNesting()) return std::nullopt;
  tokens.FindTargets();
  return tokens;
}

void Tokens::Append(const Lexer::Lexeme& lexeme) {
  Item item{.kind = lexeme.token, .after = size() + 1};
  if (item.kind == kStringToken) item.text = lexeme.text;
  if (item.kind == kNumberToken) item.text = fmt::to_string(lexeme.number);
  if (item.kind == kName) {
    item.text = lexeme.name;
    if (const int before = kind(size() - 1); before == '.' || before == ':') item.kind = kField;
  }
  items_.push_back(std::move(item));
}

bool Tokens::MatchNesting() {
  std::vector<size_t> open;
  for (size_t at = 0; at < size(); ++at) {
    const int innermost = open.empty() ? kEndOfText : kind(open.back());
    if (CloserOf(kind(at))) {
      open.push_back(at);
    } else if (IsCloser(kind(at))) {
      if (CloserOf(innermost) != kind(at)) return false;
      items_[open.back()].after = at + 1;
      open.pop_back();
    } else if (kind(at) == '=' && innermost == '{') {
      items_[at].kind = kFieldSign;
      if (kind(at - 1) == kName) items_[at - 1].kind = kField;
    }
  }
  return open.empty();
}

// Goes backwards, so that a long list is read only once.
void Tokens::FindTargets() {
  for (size_t at = size(); at-- > 0;) {
    const size_t next = kind(at) == ',' ? After(at + 1) : AfterSuffix(at);
    items_[at].leads_to_values = kind(at) == '=' || kind(at) == kIn || LeadsToValues(next);
  }
}

size_t Tokens::AfterSuffix(size_t at) const {
  const int first = kind(at);
  if (first == '.' || first == ':') return at + 2;
  return first == '[' || first == '(' || first == '{' || first == kStringToken ? After(at) : at;
}

}  // namespace kdb::script
