#include <gtest/gtest.h>

#include <string>

#include "pkg/script/cases_test.h"

namespace kdb::script {
namespace {

std::string ErrorOf(const std::string& source) {
  return std::string(Compile(source, "@u").status().message());
}

std::string Repeated(std::string_view text, int count) {
  std::string repeated;
  while (count-- > 0) repeated += text;
  return repeated;
}

TEST(ParserTest, CodeTakesTheStepsOfTheApplyLevel) {
  ExpectCases({
      {"2 ^ 3 ^ 2, -2 ^ 2, 1 - 2 - 3, 1 .. 2 + 3, #'ab' * 2", "512|-4|-4|15|4", 1962},
      {"nil or false or 1 and 2, tostring(not 1 == 2)", "2|false", 703},
      {"(function(...) local a, b, c = ... return c, b, (...) end)(1, 2, 3, 4)", "3|2|1", 904},
      {"(function(...) return arg.n end)(1, 2)", "2", 641},
      {"(function() local t, i = {}, 1 t[i], i = 5, 2 return t[1], i end)()", "5|2", 878},
      {"(function() local t = {} for i = 1, 3 do t[i] = function() return "
       "i end end return t[2]() end)()",
       "2", 1136},
      {"(function() local f repeat local x = 7 f = function() return "
       "x end until x return f() end)()",
       "7", 1079},
      {"(function() for _, v in ipairs({1, 2}) do if v > 1 then return "
       "v elseif not v then break end end end)()",
       "2", 1181},
      {"#loadstring('return {' .. ('1,'):rep(120) .. 'k = 1, unpack({1, 2})}')()", "122", 3378},
      {"(function() local t = {x = {}} return t.x.y.z end)()",
       "attempt to index field 'y' (a nil value)", 757},
      {"(function() local s = 'a' return s .. 'b' .. {} end)()",
       "attempt to concatenate a table value", 767},
  });
}

TEST(ParserTest, ErrorsNameTheirLineAndToken) {
  EXPECT_EQ(ErrorOf("if a then\nelse\nelse end"),
            "u:3: 'end' expected (to close 'if' at line 1) near 'else'");
  EXPECT_EQ(ErrorOf("do return 1 a = 1 end"), "u:1: 'end' expected near 'a'");
  EXPECT_EQ(ErrorOf("while a do f(function() break end) end"), "u:1: no loop to break near 'end'");
  EXPECT_EQ(ErrorOf("a, (b) = 1"), "u:1: syntax error near '='");
  EXPECT_EQ(ErrorOf("do ; end"), "u:1: unexpected symbol near ';'");
  EXPECT_EQ(ErrorOf("function f(a,) end"), "u:1: <name> or '...' expected near ')'");
}

TEST(ParserTest, LimitsAreExact) {
  EXPECT_EQ(ErrorOf("f(" + Repeated("1,", 248) + "1)"), "");
  EXPECT_EQ(ErrorOf("f(" + Repeated("1,", 249) + "1) x"),
            "u:1: function or expression too complex near 'x'");
  EXPECT_EQ(ErrorOf(Repeated("local a ", 200)), "");
  EXPECT_EQ(ErrorOf(Repeated("local a ", 201)),
            "u:1: main function has more than 200 local variables");
  EXPECT_EQ(ErrorOf(Repeated("do ", 199) + Repeated("end ", 199)), "");
  EXPECT_EQ(ErrorOf(Repeated("do ", 200)), "u:1: chunk has too many syntax levels");
  EXPECT_EQ(ErrorOf("return " + Repeated("a ^ ", 198) + "a"), "");
  EXPECT_EQ(ErrorOf("return " + Repeated("a ^ ", 199) + "a"),
            "u:1: chunk has too many syntax levels");
}

}  // namespace
}  // namespace kdb::script
