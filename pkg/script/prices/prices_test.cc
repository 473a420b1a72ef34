// The prices of kPriceLevel. A number that changes here needs a new apply level.
#include "pkg/script/prices/prices.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/script/cases_test.h"

namespace kdb::script {
namespace {

struct Priced {
  std::string_view setup;
  std::string_view body;
  int64_t steps;  // of 16 rounds of the body, so also the ticks of one
};

int64_t StepsOfRounds(const Priced& work, int rounds) {
  const Evaluation evaluation =
      Evaluate(fmt::format("(function() {} for i = 1, {:2} do {} end return 'done' end)()",
                           work.setup, rounds, work.body),
               kPriceLevel, /*steps=*/10'000'000);
  EXPECT_EQ(evaluation.result, "done") << work.body;
  return evaluation.steps;
}

void ExpectPrices(std::initializer_list<Priced> cases) {
  for (const Priced& work : cases) {
    EXPECT_EQ(StepsOfRounds(work, 17) - StepsOfRounds(work, 1), work.steps) << "for " << work.body;
  }
}

TEST(PricesTest, TheEmptyLoopTakesEightRoundsAStep) {
  const Prices& prices = PricesOf(kPriceLevel);
  EXPECT_EQ(prices.ticks_per_step, 8 * prices.ops[static_cast<size_t>(Op::kJump)]);
  EXPECT_THAT(prices.ops, ::testing::Each(::testing::Ge(2)));
}

TEST(PricesTest, Instructions) {
  ExpectPrices({
      {"", "", 4},
      {"local a = 1", "a = a + 1 a = a - 1 a = a * 1 a = a / 1 a = a % 7 a = -a", 64},
      {"local a, b = 1, 2", "a, b = b, a a = not (a == b or a ~= b) b = 1 < i and i <= 1", 51},
      {"local a", "a = i ^ 0.5", 716},
      {"", "local a, b, c, d, e, f, g, h", 16},
      {"local t = {1, x = 2}", "t[1] = t.x t.x = #t", 64},
      {"local a", "a = {i, i, x = i}", 166},
      {"local n", "local function f() n = n or i end f()", 150},
      {"local function f(...) return select('#', ...) end", "f(1, 2, 3, 4, 5, 6)", 157},
      {"local t = {1, 2, a = 3}", "for k in pairs(t) do end for k in ipairs(t) do end", 616},
      {"local f = coroutine.wrap(function() while true do coroutine.yield() end end)", "f()", 136},
  });
}

TEST(PricesTest, Strings) {
  ExpectPrices({
      {"", "local a = 'k' .. i % 2 .. 0.5", 536},
      {"local s = ('ab'):rep(500)", "s:upper() s:sub(2) s:byte(1, 9) local less = s < s", 3566},
      {"", "('ab'):rep(100)", 840},
      {"", "tonumber('12') tonumber('1.5') tonumber('ff', 16)", 607},
      {"", "('%d %s %.2f'):format(1, 'a', 2.5)", 1173},
      {"", "('job:12'):match('^([a-z]+):(%d+)$'); ('(a)'):find('%b()')", 585},
      {"", "('a b c'):gsub('%a', '%0%0')", 286},
      {"local s = 'a' .. ('b'):rep(1e5)", "s:find('a', 1, true)", 134},
  });
}

TEST(PricesTest, Libraries) {
  ExpectPrices({
      {"local t = {3, 1, 2}",
       "table.insert(t, 1, 4) table.sort(t) table.remove(t) table.concat(t) unpack(t)", 824},
      {"", "math.exp(1) math.sin(1) math.floor(1.5) bit.tohex(1)", 4424},
      {"local t = {id = 12, at = 1.5, tags = {'a\\n', true}}", "cjson.decode(cjson.encode(t))",
       2683},
      {"local t = {id = 12, at = 1.5, tags = {'a', true}}", "cmsgpack.unpack(cmsgpack.pack(t))",
       1475},
      {"", "struct.unpack('>id', struct.pack('>id', 1, 2))", 472},
      {"local s = ('x'):rep(100)", "redis.sha1hex(s)", 1411},
      {"", "loadstring('return 1')", 1561},
      {"", "pcall(error, 'x')", 5071},
  });
}

TEST(PricesTest, WorkThatWasNearlyFree) {
  ExpectPrices({
      {"local t, k = {} for n = 1, 100 do k = struct.unpack('d', struct.pack('II', 500 - n, "
       "2^30 + n)) t[k] = n end",
       "for key in pairs(t) do end", 22634},
      {"local t = {x = 1} for n = 1, 90 do t = setmetatable({}, {__index = t}) end",
       "local a = t.x", 914},
      {"local t = {} for n = 1, 1e4 do t[n] = n end", "collectgarbage()", 19451},
      {"local function f(n, ...) if n > 0 then return f(n - 1, ...) end end local s = "
       "('x'):rep(500)",
       "f(20, s:byte(1, -1))", 26673},
      {"local t = setmetatable({}, {__index = function(t, k) return k > 0 and t[k - 1] or "
       "error() end})",
       "pcall(function() return t[50] end)", 106574},
      {"", "coroutine.resume(coroutine.create(function() error() end))", 7065},
      {"local s = ('\\145'):rep(100)", "pcall(cmsgpack.unpack, s)", 138340},
      {"", "('%99.99f'):format(1e308)", 12151},
      {"", "math.fmod(1e308, 3e-308)", 2141},
      {"local s, t = ('x'):rep(2^23), {} for n = 1, 1000 do t[n] = {n} end",
       "for n = 1, 1000 do s = t[n][1] end", 155612},
  });
}

TEST(PricesTest, LongTextsThatYieldNothing) {
  ExpectPrices({
      {"local s = (' '):rep(1e5)", "('a'):find(s, 1, true)", 100143},
      {"local s = (' '):rep(1e5)", "(''):match(s)", 100132},
      {"local s = (' '):rep(1e5)", "struct.size(s)", 3100091},
      {"local s = (' '):rep(1e5)", "pcall(cjson.decode, s)", 105196},
  });
}

}  // namespace
}  // namespace kdb::script
