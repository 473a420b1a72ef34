#include "pkg/script/called_commands.h"

#include <algorithm>
#include <iterator>

#include "pkg/script/lexer.h"

namespace kdb::script {
namespace {

// By these a script gets at `redis` without its name, or runs text that it made.
constexpr std::string_view kWaysAround[] = {"_G", "getfenv", "setfenv", "load", "loadstring"};

bool IsWayAround(std::string_view name) {
  return std::find(std::begin(kWaysAround), std::end(kWaysAround), name) != std::end(kWaysAround);
}

// Starts at the name `redis` or `server`, and reads on as long as its use is clear.
bool FollowUse(Lexer& lexer, std::vector<std::string>* commands) {
  lexer.Next();
  if (lexer.token() != '.') return false;
  lexer.Next();
  const std::string_view function = lexer.current().name;
  if (function != "call" && function != "pcall") return lexer.token() == kName;
  lexer.Next();
  if (lexer.token() != '(') return false;
  lexer.Next();
  if (lexer.token() != kStringToken) return false;
  commands->push_back(lexer.current().text);
  lexer.Next();
  return lexer.token() == ',' || lexer.token() == ')';  // it is the whole argument
}

}  // namespace

std::optional<std::vector<std::string>> CalledCommands(std::string_view source) {
  if (source.starts_with("#!")) source.remove_prefix(std::min(source.find('\n'), source.size()));
  std::vector<std::string> commands;
  Lexer lexer(source, "script");
  try {
    for (lexer.Next(); lexer.token() != kEndOfText; lexer.Next()) {
      if (lexer.token() != kName) continue;
      const std::string_view name = lexer.current().name;
      if (IsWayAround(name)) return std::nullopt;
      const bool is_redis = name == "redis" || name == "server";
      if (is_redis && !FollowUse(lexer, &commands)) return std::nullopt;
    }
  } catch (const SyntaxError&) {
    return std::nullopt;
  }
  return commands;
}

}  // namespace kdb::script
