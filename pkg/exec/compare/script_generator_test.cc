#include "pkg/exec/compare/script_generator_test.h"

#include <fmt/format.h>

#include <tuple>

namespace kdb::exec {
namespace {

// Every compiler evaluates a list in braces from left to right, but not the arguments of a call.
template <typename... Parts>
std::string FormatDrawn(std::string_view format, const std::tuple<Parts...>& parts) {
  return std::apply(
      [&](const Parts&... part) { return fmt::format(fmt::runtime(format), part...); }, parts);
}

}  // namespace

std::string ScriptGenerator::Number(int depth) {
  static constexpr const char* kNumbers[] = {"0",   "1",    "2",    "-3",  "7.5", "0.1",
                                             "1e3", "'10'", "-0.5", "255", "16",  "1e15"};
  static constexpr const char* kOperators[] = {"+", "-", "*", "/", "%", "+", "-"};
  if (depth <= 0 || random_.OneIn(3)) return random_.OneIn(2) ? OneOf(kNumbers) : "n";
  switch (random_.Uniform(8)) {
    case 0:
      return fmt::format("#{}", Text(depth - 1));
    case 1:
      return fmt::format("math.floor({})", Number(depth - 1));
    case 2:
      return FormatDrawn("math.max({}, {})", std::tuple{Number(depth - 1), Number(depth - 1)});
    case 3:
      return FormatDrawn("(tonumber({}) or {})", std::tuple{Text(depth - 1), Number(depth - 1)});
    case 4:  // never within f: a function that calls itself twice does not end
      return in_function_ ? "x" : fmt::format("f({})", Any(depth - 1));
    case 5:
      return FormatDrawn("({} and {} or {})",
                         std::tuple{Condition(depth - 1), Number(depth - 1), Number(depth - 1)});
    default:
      return FormatDrawn("({} {} {})",
                         std::tuple{Number(depth - 1), OneOf(kOperators), Number(depth - 1)});
  }
}

std::string ScriptGenerator::Text(int depth) {
  static constexpr const char* kTexts[] = {"''",   "'a'",         "'hello world'",
                                           "'12'", "'x=1, y=22'", "s"};
  static constexpr const char* kPatterns[] = {"%a+", "%d",     "o",   "(%w)=(%d+)", "l*",
                                              "^h",  "[^a-m]", ".-l", "%s*$"};
  if (depth <= 0 || random_.OneIn(3)) return OneOf(kTexts);
  switch (random_.Uniform(8)) {
    case 0:
      return fmt::format("tostring({})", Number(depth - 1));
    case 1:
      return FormatDrawn("string.rep({}, {})", std::tuple{Text(depth - 1), random_.Uniform(4)});
    case 2:
      return FormatDrawn("string.sub({}, {}, {})",
                         std::tuple{Text(depth - 1), static_cast<int>(random_.Uniform(9)) - 3,
                                    static_cast<int>(random_.Uniform(9)) - 3});
    case 3:
      return FormatDrawn("(string.gsub({}, '{}', {}))",
                         std::tuple{Text(depth - 1), OneOf(kPatterns),
                                    random_.OneIn(2) ? "'<%0>'" : "string.upper"});
    case 4:
      return FormatDrawn("(string.match({}, '{}') or 'none')",
                         std::tuple{Text(depth - 1), OneOf(kPatterns)});
    case 5:
      return FormatDrawn("table.concat({{{}, {}}}, '-')",
                         std::tuple{Any(depth - 1), Number(depth - 1)});
    case 6:
      return FormatDrawn("string.format('%s:%.3f', {}, {})",
                         std::tuple{Text(depth - 1), Number(depth - 1)});
    default:
      return FormatDrawn(
          "({} .. {})",
          std::tuple{Text(depth - 1), random_.OneIn(4) ? Any(depth - 1) : Text(depth - 1)});
  }
}

std::string ScriptGenerator::Condition(int depth) {
  static constexpr const char* kComparisons[] = {"==", "~=", "<", ">", "<=", ">="};
  if (depth <= 0) return random_.OneIn(2) ? "n > 3" : "true";
  switch (random_.Uniform(5)) {
    case 0:
      return fmt::format("not {}", Any(depth - 1));
    case 1:
      return FormatDrawn("({} and {})", std::tuple{Condition(depth - 1), Condition(depth - 1)});
    case 2:
      return FormatDrawn("({} or {})", std::tuple{Condition(depth - 1), Condition(depth - 1)});
    case 3:
      return FormatDrawn("{} {} {}",
                         std::tuple{Text(depth - 1), OneOf(kComparisons), Text(depth - 1)});
    default:
      return FormatDrawn("{} {} {}",
                         std::tuple{Number(depth - 1), OneOf(kComparisons), Number(depth - 1)});
  }
}

std::string ScriptGenerator::Any(int depth) {
  switch (random_.Uniform(9)) {
    case 0:
      return Variable();
    case 1:
      return fmt::format("t[{}]", Number(depth - 1));
    case 2:
      return fmt::format("t.{}", Variable());
    case 3:
      return random_.OneIn(4) ? "t" : "t.n";
    case 4:
      return random_.OneIn(4) ? "nil" : Condition(depth - 1);
    case 5:
    case 6:
      return Text(depth);
    default:
      return Number(depth);
  }
}

std::string ScriptGenerator::Loop(int depth) {
  const std::string body = Block(depth - 1);
  const std::string leave =
      random_.OneIn(3) ? fmt::format("if {} then break end ", Condition(1)) : "";
  const std::string counter = fmt::format("i{}", ++loops_);
  switch (random_.Uniform(4)) {
    case 0:
      return fmt::format("for {} = 1, {} do {}{}end", counter, 1 + random_.Uniform(5), body, leave);
    case 1:
      return fmt::format("for k, v in ipairs(t) do if k > 9 then break end {}{}end", body, leave);
    case 2:
      return fmt::format("local {0} = 0 while {0} < 4 do {0} = {0} + 1 {1}{2}end", counter, body,
                         leave);
    default:
      return fmt::format("local {0} = 0 repeat {0} = {0} + 1 {1}{2}until {0} > 3", counter, body,
                         leave);
  }
}

std::string ScriptGenerator::Statement(int depth) {
  switch (random_.Uniform(depth > 0 ? 13 : 9)) {
    case 0:
    case 1:
      return fmt::format("n = {}", Number(2));
    case 2:
      return fmt::format("s = string.sub({}, 1, 200)", Text(2));
    case 3:
      return FormatDrawn("t[{}] = {}", std::tuple{random_.OneIn(2) ? "#t + 1" : Number(1), Any(2)});
    case 4:
      return FormatDrawn("t.{} = {}", std::tuple{Variable(), Any(2)});
    case 5:
      return FormatDrawn("{}, {} = {}, {}", std::tuple{Variable(), Variable(), Any(1), Any(2)});
    case 6:
      return FormatDrawn("local ok, e = pcall(function() {} = {} end) log(ok, e)",
                         std::tuple{Variable(), Any(3)});
    case 7: {
      in_function_ = true;
      std::string function =
          FormatDrawn("f = function(x) local y = {} return {} end", std::tuple{Any(2), Number(2)});
      in_function_ = false;
      return function;
    }
    case 8:
      return FormatDrawn("log({}, {})", std::tuple{Any(2), Any(1)});
    case 9:
    case 10:
      return FormatDrawn("if {} then {}else {}end",
                         std::tuple{Condition(2), Block(depth - 1), Block(depth - 1)});
    case 11:
      return FormatDrawn("do local {} = {} {}end",
                         std::tuple{Variable(), Any(2), Block(depth - 1)});
    default:
      return Loop(depth);
  }
}

std::string ScriptGenerator::Block(int depth) {
  std::string block;
  for (uint64_t n = 1 + random_.Uniform(3); n-- > 0;) block += Statement(depth) + "\n";
  return block;
}

std::string ScriptGenerator::Next() {
  loops_ = 0;
  std::string program =
      "local a, b, c, d, e\n"
      "local n, s, t, out = 5, 'start', {1, 2, 3, n = 4}, {}\n"
      "local function f(x) return 1 end\n"
      "local function log(...) for i = 1, select('#', ...) do local v = select(i, ...)\n"
      "out[#out + 1] = type(v) == 'table' and 'table' or type(v) == 'function' and 'function' or "
      "string.sub(tostring(v), 1, 300) end end\n";
  for (int i = 0; i < 4; ++i) program += Block(2);
  return program +
         "log(a, b, c, d, e, n, s, #t)\nfor k, v in pairs(t) do log(k, v) end\nreturn out";
}

}  // namespace kdb::exec
