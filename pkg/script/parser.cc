#include "pkg/script/parser.h"

#include <fmt/format.h>

#include <memory>
#include <string>

namespace kdb::script {
namespace {

constexpr size_t kMaxChunkName = 80;
constexpr int kMaxNesting = 200;

// "@file" is shown as file; a text as its first line.
std::string ChunkName(std::string_view name) {
  if (name.starts_with('=')) return std::string(name.substr(1, kMaxChunkName - 1));
  if (name.starts_with('@')) {
    constexpr size_t kMax = kMaxChunkName - 8;
    name.remove_prefix(1);
    if (name.size() <= kMax) return std::string(name);
    return fmt::format("...{}", name.substr(name.size() - kMax));
  }
  constexpr size_t kMax = kMaxChunkName - 17;
  const std::string_view whole = name.substr(0, name.find('\0'));
  const std::string_view line = whole.substr(0, whole.find_first_of("\r\n")).substr(0, kMax);
  return fmt::format("[string \"{}{}\"]", line, line.size() < whole.size() ? "..." : "");
}

}  // namespace

absl::StatusOr<std::shared_ptr<const Program>> Compile(std::string_view source,
                                                       std::string_view name) {
  auto program = std::make_shared<Program>();
  program->source = source;
  program->name = name;
  program->chunk = ChunkName(name);
  try {
    Parser(*program).ParseMain();
  } catch (const SyntaxError& error) {
    return absl::InvalidArgumentError(error.message);
  }
  return program;
}

void Parser::ParseMain() {
  Prototype& main = program_.main;
  main.program = &program_;
  main.varargs = true;
  Function function(nullptr, lexer_, main, 0);
  function_ = &function;
  lexer_.Next();
  Statements();
  if (token() != kEndOfText) FailExpected(kEndOfText);
  code().Emit(Op::kReturn);
  function_ = nullptr;
}

void Parser::Nest() {
  if (++nesting_ > kMaxNesting) lexer_.FailWithoutToken("chunk has too many syntax levels");
}

bool Parser::Accept(int expected) {
  if (token() != expected) return false;
  lexer_.Next();
  return true;
}

void Parser::FailExpected(int expected) {
  lexer_.Fail(fmt::format("{} expected", Lexer::Quoted(expected)));
}

void Parser::Expect(int expected) {
  if (!Accept(expected)) FailExpected(expected);
}

void Parser::ExpectClosing(int expected, int opening, int line) {
  if (Accept(expected)) return;
  if (line == lexer_.line()) FailExpected(expected);
  lexer_.Fail(fmt::format("{} expected (to close {} at line {})", Lexer::Quoted(expected),
                          Lexer::Quoted(opening), line));
}

std::string_view Parser::ExpectName() {
  if (token() != kName) FailExpected(kName);
  const std::string_view name = lexer_.current().name;
  lexer_.Next();
  return name;
}

}  // namespace kdb::script
