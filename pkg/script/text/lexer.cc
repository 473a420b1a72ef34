#include "pkg/script/text/lexer.h"

#include <fmt/format.h>

#include <array>
#include <utility>

#include "pkg/script/text/parse_number.h"

namespace kdb::script {
namespace {

constexpr std::array<std::string_view, kEndOfText - kAnd + 1> kTokens = {
    "and",      "break", "do",   "else",     "elseif", "end",      "false", "for",
    "function", "if",    "in",   "local",    "nil",    "not",      "or",    "repeat",
    "return",   "then",  "true", "until",    "while",  "..",       "...",   "==",
    ">=",       "<=",    "~=",   "<number>", "<name>", "<string>", "<eof>"};

bool IsDigit(char c) { return c >= '0' && c <= '9'; }
bool IsLetter(char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_'; }
bool IsNewline(char c) { return c == '\n' || c == '\r'; }

}  // namespace

std::string Lexer::Quoted(int token) {
  if (token >= kAnd) return fmt::format("'{}'", kTokens[static_cast<size_t>(token - kAnd)]);
  if (token < ' ' || token == 127) return fmt::format("'char({})'", token);
  return fmt::format("'{}'", static_cast<char>(token));
}

void Lexer::FailWithoutToken(std::string_view message) const {
  throw SyntaxError{fmt::format("{}:{}: {}", chunk_, line_, message)};
}

void Lexer::FailNear(std::string_view message, std::string_view near) const {
  const std::string_view shown = near.substr(0, near.find('\0'));
  throw SyntaxError{fmt::format("{}:{}: {} near '{}'", chunk_, line_, message, shown)};
}

void Lexer::Fail(std::string_view message) {
  const int token = current_.token;
  if (token == kName || token == kStringToken || token == kNumberToken) {
    FailNear(message, Scanned());
  }
  throw SyntaxError{fmt::format("{}:{}: {} near {}", chunk_, line_, message, Quoted(token))};
}

void Lexer::Next() {
  last_line_ = line_;
  if (std::exchange(has_ahead_, false)) {
    std::swap(current_, ahead_);
  } else {
    current_.token = Scan(current_);
  }
}

int Lexer::Peek() {
  if (!has_ahead_) ahead_.token = Scan(ahead_);
  has_ahead_ = true;
  return ahead_.token;
}

int Lexer::Take(int token, size_t characters) {
  at_ += characters;
  return token;
}

// "\r\n" and "\n\r" are one.
void Lexer::SkipNewline() {
  const char first = source_[at_++];
  if (IsNewline(Ahead()) && Ahead() != first) ++at_;
  ++line_;
}

int Lexer::Scan(Lexeme& lexeme) {
  while (!AtEnd()) {
    begin_ = at_;
    const char c = Ahead();
    if (IsNewline(c)) {
      SkipNewline();
    } else if (c == ' ' || c == '\t' || c == '\v' || c == '\f') {
      ++at_;
    } else if (c == '-' && Ahead(1) == '-') {
      SkipComment();
    } else if (IsDigit(c) || (c == '.' && IsDigit(Ahead(1)))) {
      return ScanNumber(lexeme);
    } else if (IsLetter(c)) {
      return ScanName(lexeme);
    } else if (c == '"' || c == '\'') {
      return ScanString(lexeme);
    } else if (const int level = c == '[' ? LongBracketLevel() : -1; level >= 0) {
      ScanLongString(level, false, &lexeme.text);
      lexeme.name = Scanned();
      return kStringToken;
    } else {
      return ScanOperator();
    }
  }
  begin_ = at_;
  return kEndOfText;
}

int Lexer::ScanOperator() {
  const char c = Ahead();
  const bool equal = Ahead(1) == '=';
  if (c == '.' && Ahead(1) == '.') return Ahead(2) == '.' ? Take(kDots, 3) : Take(kConcatDots, 2);
  if (c == '=' && equal) return Take(kEqualSign, 2);
  if (c == '<' && equal) return Take(kLessEqualSign, 2);
  if (c == '>' && equal) return Take(kGreaterEqual, 2);
  if (c == '~' && equal) return Take(kNotEqualSign, 2);
  if (c == '[' && equal) {
    while (Ahead(1) == '=') ++at_;
    ++at_;
    FailNear("invalid long string delimiter", Scanned());
  }
  return Take(static_cast<uint8_t>(c), 1);
}

void Lexer::SkipComment() {
  at_ += 2;
  if (const int level = Ahead() == '[' ? LongBracketLevel() : -1; level >= 0) {
    return ScanLongString(level, true, nullptr);
  }
  while (!AtEnd() && !IsNewline(Ahead())) ++at_;
}

int Lexer::ScanNumber(Lexeme& lexeme) {
  while (IsDigit(Ahead()) || Ahead() == '.') ++at_;
  if (Ahead() == 'e' || Ahead() == 'E') {
    ++at_;
    if (Ahead() == '+' || Ahead() == '-') ++at_;
  }
  while (IsLetter(Ahead()) || IsDigit(Ahead())) ++at_;
  if (!ParseNumber(std::string(Scanned()).c_str(), &lexeme.number)) {
    FailNear("malformed number", Scanned());
  }
  return kNumberToken;
}

int Lexer::ScanName(Lexeme& lexeme) {
  while (IsLetter(Ahead()) || IsDigit(Ahead())) ++at_;
  lexeme.name = Scanned();
  for (int token = kAnd; token <= kWhile; ++token) {
    if (kTokens[static_cast<size_t>(token - kAnd)] == lexeme.name) return token;
  }
  return kName;
}

int Lexer::ScanString(Lexeme& lexeme) {
  lexeme.text.clear();
  const char quote = source_[at_++];
  // Messages show what was understood so far.
  auto fail = [&](std::string_view message) { FailNear(message, quote + lexeme.text); };
  while (Ahead() != quote) {
    if (AtEnd()) FailNear("unfinished string", "<eof>");
    if (IsNewline(Ahead())) fail("unfinished string");
    if (Ahead() != '\\') {
      lexeme.text += source_[at_++];
    } else if (!ScanEscape(&lexeme.text)) {
      fail("escape sequence too large");
    }
  }
  lexeme.name = source_.substr(begin_ + 1, at_ - begin_ - 1);
  ++at_;
  return kStringToken;
}

// False: it stands for no character.
bool Lexer::ScanEscape(std::string* text) {
  constexpr std::string_view kLetters = "abfnrtv";
  constexpr std::string_view kMeanings = "\a\b\f\n\r\t\v";
  ++at_;
  if (AtEnd()) return true;  // the string is unfinished
  if (IsNewline(Ahead())) {
    *text += '\n';
    SkipNewline();
    return true;
  }
  if (IsDigit(Ahead())) {
    int code = 0;
    for (int i = 0; i < 3 && IsDigit(Ahead()); ++i) code = 10 * code + (source_[at_++] - '0');
    *text += static_cast<char>(code);
    if (code > 255) text->pop_back();
    return code <= 255;
  }
  const char c = source_[at_++];
  const size_t letter = kLetters.find(c);
  *text += letter == kLetters.npos ? c : kMeanings[letter];
  return true;
}

int Lexer::LongBracketLevel() const {
  size_t level = 0;
  while (Ahead(1 + level) == '=') ++level;
  return Ahead(1 + level) == '[' ? static_cast<int>(level) : -1;
}

void Lexer::ScanLongString(int level, bool comment, std::string* text) {
  const std::string close = "]" + std::string(static_cast<size_t>(level), '=') + "]";
  if (text != nullptr) text->clear();
  at_ += close.size();
  if (IsNewline(Ahead())) SkipNewline();
  while (source_.substr(at_, close.size()) != close) {
    if (AtEnd()) {
      FailNear(comment ? "unfinished long comment" : "unfinished long string", "<eof>");
    }
    if (level == 0 && Ahead() == '[' && Ahead(1) == '[') {
      FailNear("nesting of [[...]] is deprecated", "[");
    }
    if (!IsNewline(Ahead())) {
      if (text != nullptr) *text += Ahead();
      ++at_;
      continue;
    }
    SkipNewline();
    if (text != nullptr) *text += '\n';
  }
  at_ += close.size();
}

}  // namespace kdb::script
