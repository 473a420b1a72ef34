// A script as a flat list of tokens, in which a reader can skip nested parts without recursion.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/script/text/lexer.h"

namespace kdb::script {

// Drops a first line that begins with "#!".
std::string_view WithoutShebang(std::string_view source);

inline bool IsRedis(std::string_view name) { return name == "redis" || name == "server"; }

// With these globals a script reaches others without their names, or runs text that it made.
inline bool IsWayAround(std::string_view name) {
  return name == "_G" || name == "getfenv" || name == "setfenv" || name == "load" ||
         name == "loadstring";
}

// Every position is valid: those outside the text, on either side, hold kEndOfText.
class Tokens {
 public:
  // The name in `t.name`, `t:name` and `{name = 1}`. So kName is always a variable.
  static constexpr int kField = kEndOfText + 1;

  // Returns nullopt for a malformed token or unbalanced nesting. It checks no other syntax.
  static std::optional<Tokens> Read(std::string_view source);

  size_t size() const { return items_.size(); }
  int kind(size_t at) const { return at < size() ? items_[at].kind : kEndOfText; }
  // A name, or the value of a string or a number. Empty for other tokens.
  std::string_view text(size_t at) const {
    return at < size() ? items_[at].text : std::string_view();
  }
  bool IsVariable(size_t at, std::string_view name) const {
    return kind(at) == kName && text(at) == name;
  }

  // The position after a token. If it opens a bracket or a block, the position after all of that.
  size_t After(size_t at) const { return at < size() ? items_[at].after : at + 1; }
  // The position after the field, index or arguments that begin here; `at` if none does.
  size_t AfterSuffix(size_t at) const;
  // Whether the variable or element that ends before `end` gets a value by `=` or `in`.
  bool EndsTarget(size_t end) const { return AfterSuffix(end) == end && LeadsToValues(end); }

 private:
  struct Item {
    int kind;
    bool leads_to_values = false;  // only suffixes and further targets lie before `=` or `in`
    size_t after;
    std::string text = {};
  };

  void Append(const Lexer::Lexeme& lexeme);
  bool MatchNesting();
  void FindTargets();
  bool LeadsToValues(size_t at) const { return at < size() && items_[at].leads_to_values; }

  std::vector<Item> items_;
};

}  // namespace kdb::script
