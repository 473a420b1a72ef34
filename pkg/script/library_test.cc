#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "pkg/base/apply_levels.h"
#include "pkg/script/cases_test.h"

namespace kdb::script {
namespace {

TEST(LibraryTest, Json) {
  ExpectCases({
      {R"(cjson.encode(cjson.decode(' [1, {"a": [true, null]}, {}, "\\u00e9/"] ')))",
       R"([1,{"a":[true,null]},{},"é\/"])", 1000},
      {R"(cjson.decode('"\\ud83d\\ude00"'):byte(1, -1))", "240|159|152|128", 716},
      {"cjson.decode('[0x10, +1]')[1]", "16", 576},
      {"cjson.decode('[1,]')", "Expected value but found T_ARR_END at character 4", 501},
      {R"(cjson.decode('{"a" 1}'))", "Expected colon but found T_NUMBER at character 6", 524},
      {R"(cjson.decode('{"a": 1]'))",
       "Expected comma or object end but found T_ARR_END at character 8", 524},
      {"cjson.decode('1 2')", "Expected the end but found T_NUMBER at character 3", 487},
      {R"(cjson.decode('"a\\udc00"'))",
       "Expected value but found invalid unicode escape code at character 3", 532},
      {R"(cjson.decode('"a'))", "Expected value but found unexpected end of string at character 3",
       466},
      {"cjson.decode_invalid_numbers(false), cjson.decode('01')",
       "Expected value but found invalid number at character 1", 785},
      {"cjson.encode({1, nil, 3}), cjson.encode({[1.5] = 1})", R"([1,null,3]|{"1.5":1})", 798},
      {"cjson.encode({[20] = 1})", "Cannot serialise table: excessively sparse array", 529},
      {"cjson.encode({[true] = 1})",
       "Cannot serialise boolean: table key must be a number or string", 534},
  });
}

TEST(LibraryTest, Struct) {
  ExpectCases({
      {"struct.pack('>!4bi2<I3xs', -1, 258, 3, 'a'):byte(1, -1)", "255|0|1|2|0|0|3|0|0|0|97|0",
       860},
      {R"(struct.unpack('>hBc0sf', '\255\254\2abc\0\63\128\0\0'))", "-2|ab|c|1|12", 786},
      {"struct.size('!bi3d'), struct.size('c5q')", "16|5", 666},
      {"struct.pack('c3', 'a')", "bad argument #3 to 'pack' (string too short)", 511},
      {"struct.pack('!3')", "alignment 3 is not a power of 2", 466},
      {"struct.size('i33')", "integral size 33 is larger than limit of 32", 476},
      {"struct.unpack('i', 'abc')", "bad argument #2 to 'unpack' (data string too short)", 536},
      {"struct.unpack('s', 'abc')", "unfinished string in data", 529},
  });
}

TEST(LibraryTest, Format) {
  ExpectCases({
      {"('%5.1f|%-3s|%%|%+03d'):format(2.25, 'a', 7)", "  2.2|a  |%|+07", 702},
      {"('%------d'):format(1)", "invalid format (repeated flags)", 508},
      {"('%100d'):format(1)", "invalid format (width or precision too long)", 486},
      {"('%.100f'):format(1)", "invalid format (width or precision too long)", 494},
  });
}

TEST(LibraryTest, Bit) {
  ExpectCases(
      {{"bit.tohex(0x1abcd), bit.tohex(0x1abcd, -4), "
        "bit.tohex(-1, 99), bit.tohex(1, 0), bit.tobit(2.5)",
        "0001abcd|ABCD|ffffffff||2", 1149}});
}

constexpr std::string_view kRaisingReader = "select(2, load(function() error('boom') end))";
constexpr std::string_view kTableReader = "select(2, load(function() return {} end))";
constexpr std::string_view kNumberReader =
    "(function(t) return load(function() return table.remove(t) end)() end)({2, 4, 'return '})";

TEST(LibraryTest, LoadReturnsTheErrorOfItsReader) {
  EXPECT_EQ(Evaluate("tostring(load(error))").result, "nil");
  EXPECT_EQ(Evaluate(kRaisingReader).result, "u:1: boom");
  EXPECT_EQ(Evaluate(kTableReader).result, "u:1: reader function must return a string");
  EXPECT_EQ(Evaluate("select(2, load(function() error({7}) end))[1]").result, "7");
  EXPECT_EQ(Evaluate(kNumberReader).result, "42");
}

TEST(LibraryTest, LoadDoesNotCatchALimit) {
  EXPECT_THAT(Evaluate("load(function() while true do end end)").result,
              testing::HasSubstr("needs more than 1000000 steps"));
}

TEST(LibraryTest, ServerIsASecondNameOfRedisFromLevel8) {
  EXPECT_EQ(Evaluate("tostring(server == redis)", kDigestLevel).result, "true");
  EXPECT_EQ(Evaluate("server", kUserLevel).result,
            "Script attempted to access nonexistent global variable 'server'");
}

TEST(LibraryTest, LoadRaisesBelowLevel4) {
  EXPECT_EQ(Evaluate(kRaisingReader, 3).result, "boom");
  EXPECT_EQ(Evaluate(kTableReader, 3).result, "reader function must return a string");
  EXPECT_EQ(Evaluate(kNumberReader, 3).result, "reader function must return a string");
}

// C++ leaves the order of a call's arguments to the compiler, and replicas must not.
TEST(LibraryTest, AnErrorNamesTheLaterOfTwoWrongArguments) {
  for (const char* name : {"atan2", "pow", "fmod"}) {
    EXPECT_EQ(Evaluate(fmt::format("math.{}()", name)).result,
              fmt::format("bad argument #2 to '{}' (number expected, got no value)", name));
    EXPECT_EQ(Evaluate(fmt::format("math.{}(true, 1)", name)).result,
              fmt::format("bad argument #1 to '{}' (number expected, got boolean)", name));
  }
  EXPECT_EQ(Evaluate("rawequal()").result, "bad argument #2 to 'rawequal' (value expected)");
  EXPECT_EQ(Evaluate("cmsgpack.unpack_limit('', true, true)").result,
            "bad argument #3 to 'unpack_limit' (number expected, got boolean)");
}

TEST(LibraryTest, TonumberTakesNoBinaryPrefix) {
  for (const char* text : {"0b11", "0B11", " -0b1"}) {
    EXPECT_EQ(Evaluate(fmt::format("tostring(tonumber('{}', 2))", text)).result, "nil") << text;
  }
  EXPECT_EQ(Evaluate("tonumber('011', 2), tonumber('0b11', 16), tonumber('0x11', 16)").result,
            "3|2833|17");
}

// A fused multiplication and subtraction does not round 10 * 0.1 to 1.
TEST(LibraryTest, ArithmeticIsFusedOnlyWhereEarlierReleasesFusedIt) {
  EXPECT_EQ(Evaluate("1 % 0.1", kDigestLevel).result, "0");
#if defined(__FP_FAST_FMA) && defined(__OPTIMIZE__)
  EXPECT_EQ(Evaluate("1 % 0.1", kUserLevel).result, "-5.5511151231258e-17");
#elif !defined(__FP_FAST_FMA) && defined(__x86_64__)
  EXPECT_EQ(Evaluate("1 % 0.1", kUserLevel).result, "0");
#endif
}

// The compiler decides which payload a sum of two NaNs has.
TEST(LibraryTest, NanShowsNoPayload) {
  const char* calls = "bit.tobit(tonumber('nan(5)')), cmsgpack.pack(tonumber('nan(5)')):byte(9)";
  EXPECT_EQ(Evaluate(calls).result, "0|0");
  EXPECT_EQ(Evaluate(calls, kGuardLevel - 1).result, "5|5");
}

// Processors disagree on the sign of 0/0, and replicas must not.
TEST(LibraryTest, NanShowsNoSignOfItsOwn) {
  for (const char* nan : {"0/0", "-(0/0)", "tonumber('nan')"}) {
    EXPECT_EQ(Evaluate(fmt::format("tostring({0}), ('%f'):format({0})", nan)).result, "-nan|-nan");
    EXPECT_EQ(Evaluate(fmt::format("struct.pack('>fd', {0}, {0}):byte(1, 6)", nan)).result,
              "255|192|0|0|255|248");
  }
  EXPECT_EQ(Evaluate("struct.pack('>d', tonumber('nan')):byte(1)", 3).result, "127");
}

}  // namespace
}  // namespace kdb::script
