// Tokens of Lua 5.1. Errors read as Lua's.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace kdb::script {

// Single characters are their own token.
enum Token : int {
  kAnd = 257,
  kBreak,
  kDo,
  kElse,
  kElseIf,
  kEnd,
  kFalse,
  kForWord,
  kFunctionWord,
  kIf,
  kIn,
  kLocal,
  kNilWord,
  kNotWord,
  kOr,
  kRepeat,
  kReturnWord,
  kThen,
  kTrue,
  kUntil,
  kWhile,
  kConcatDots,
  kDots,
  kEqualSign,
  kGreaterEqual,
  kLessEqualSign,
  kNotEqualSign,
  kNumberToken,
  kName,
  kStringToken,
  kEndOfText,
};

// The message of a text that is not Lua.
struct SyntaxError {
  std::string message;
};

class Lexer {
 public:
  struct Lexeme {
    int token = kEndOfText;
    double number = 0;
    std::string text;       // a string's value
    std::string_view name;  // a name or a string, as it stands in the source
  };

  // Both outlive it.
  Lexer(std::string_view source, std::string_view chunk) : source_(source), chunk_(chunk) {}

  const Lexeme& current() const { return current_; }
  int token() const { return current_.token; }
  void Next();
  // The token behind the current one.
  int Peek();

  int line() const { return line_; }            // of what was read so far
  int last_line() const { return last_line_; }  // of the last token that Next left

  // "user_script:1: message near 'token'".
  [[noreturn]] void Fail(std::string_view message);
  [[noreturn]] void FailWithoutToken(std::string_view message) const;
  // "'end'", as messages quote tokens.
  static std::string Quoted(int token);

 private:
  int Scan(Lexeme& lexeme);
  char Ahead(size_t n = 0) const { return at_ + n < source_.size() ? source_[at_ + n] : '\0'; }
  bool AtEnd() const { return at_ >= source_.size(); }
  int Take(int token, size_t characters);
  void SkipNewline();
  void SkipComment();
  int ScanOperator();
  int ScanNumber(Lexeme& lexeme);
  int ScanName(Lexeme& lexeme);
  int ScanString(Lexeme& lexeme);
  bool ScanEscape(std::string* text);
  // The number of '=' in a long bracket that begins here; negative: it is none.
  int LongBracketLevel() const;
  void ScanLongString(int level, bool comment, std::string* text);
  [[noreturn]] void FailNear(std::string_view message, std::string_view near) const;
  std::string_view Scanned() const { return source_.substr(begin_, at_ - begin_); }

  const std::string_view source_;
  const std::string_view chunk_;
  size_t at_ = 0;
  size_t begin_ = 0;  // of the newest token
  int line_ = 1;
  int last_line_ = 1;
  Lexeme current_;
  Lexeme ahead_;
  bool has_ahead_ = false;
};

}  // namespace kdb::script
