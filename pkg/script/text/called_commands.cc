#include "pkg/script/text/called_commands.h"

#include "pkg/script/text/lexer.h"
#include "pkg/script/text/tokens.h"

namespace kdb::script {
namespace {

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
  std::vector<std::string> commands;
  Lexer lexer(WithoutShebang(source), "script");
  try {
    for (lexer.Next(); lexer.token() != kEndOfText; lexer.Next()) {
      if (lexer.token() != kName) continue;
      const std::string_view name = lexer.current().name;
      if (IsWayAround(name)) return std::nullopt;
      if (IsRedis(name) && !FollowUse(lexer, &commands)) return std::nullopt;
    }
  } catch (const SyntaxError&) {
    return std::nullopt;
  }
  return commands;
}

}  // namespace kdb::script
