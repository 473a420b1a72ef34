#include <gtest/gtest.h>

#include "pkg/script/cases_test.h"

namespace kdb::script {
namespace {

// Level 4 adds a price for the pattern's length, which would hide that of the match.
void ExpectMatches(std::initializer_list<Case> cases) { ExpectCases(cases, /*apply_level=*/3); }

TEST(PatternTest, ALongPatternCostsStepsForItsText) {
  const std::string_view call = "(''):match(('a'):rep(640))";
  EXPECT_EQ(Evaluate(call, 4).steps, Evaluate(call, 3).steps + 320);
}

TEST(PatternTest, ItemsMatch) {
  ExpectMatches({
      {"('hello'):find('l+')", "3|4", 504},
      {"('hello'):find('l', -2)", "4|4", 521},
      {"('a.b'):find('.', 1, true)", "2|2", 546},
      {"('a]-%'):match('[]%-%%]+')", "]-%", 554},
      {"('a]'):match('[a-%%]')", "]", 515},
      {R"(('\0\200z'):find('%z%A%l'))", "1|3", 550},
      {R"(('x=1;\t!'):match('%w%p%d%p%c%S'))", "x=1;\t!", 611},
      {"('Fa9g'):match('%u%x+')", "Fa9", 524},
      {"('a$b^'):match('a$b^')", "a$b^", 515},
      {"('abab'):find('ab$')", "3|4", 508},
      {"('ab'):find('^b')", "", 467},
      {R"(('ab'):find('.\0x'))", "1|1", 489},
      {"('0123456789'):match('[^abcdefghijklmnop5]*')", "01234", 731},
      {"('f(a(b)c) (d'):match('%b()')", "(a(b)c)", 573},
      {"('|a|b|'):match('%b||')", "|a|", 520},
      {"('((((((((('):find('%b()')", "", 570},
      {"('THE (quick) fox'):gsub('%f[%a]%a+%f[%A]', '<%0>')", "<THE> (<quick>) <fox>|3", 805},
      {"('a'):rep(40):find(('a'):rep(39) .. '.')", "1|40", 807},
  });
}

TEST(PatternTest, RepetitionsBacktrack) {
  ExpectMatches({
      {"('aaab'):match('a*ab')", "aaab", 520},
      {"('aaab'):match('a+aab')", "aaab", 534},
      {"('b'):match('a+b')", "", 477},
      {"('<a><b>'):match('<(.-)>$')", "a><b", 576},
      {"('ab'):match('a?ab')", "ab", 500},
      {"('aaaaaaaa'):find('a*a*a*b')", "", 2470},
      {"('a'):rep(8):find(('a?'):rep(8) .. ('a'):rep(8))", "1|8", 3834},
      {"('a'):rep(1999):find(('a?'):rep(1999))", "1|1999", 5747},
      {"('a'):rep(2000):find(('a?'):rep(2000))", "pattern too complex", 5742},
      {"('b'):find(('a?'):rep(3000) .. 'b')", "1|1", 7567},
      {"('b'):find(('a*'):rep(2000))", "pattern too complex", 5123},
  });
}

TEST(PatternTest, CapturesAndReplacements) {
  ExpectMatches({
      {"('key=val'):find('((%w+)=)(%w+)()')", "1|7|key=|key|val|8", 659},
      {"('xabcabcx'):match('(.+)%1')", "abc", 606},
      {"(('a'):rep(256):find('(' .. ('.'):rep(128) .. ')%1'))", "1", 1149},
      {"('aa'):find('()%1')", "", 488},
      {"select('#', (''):match(('()'):rep(32)))", "32", 717},
      {"('abc'):gsub('%w', '%1%%%0', 2)", "a%ab%bc|2", 605},
      {"('abc'):gsub('b*', '-')", "-a--c-|4", 541},
      {"('aaa'):gsub('^a', 'b')", "baa|1", 527},
      {"('a b'):gsub('%a', {a = 1, b = false})", "1 b|2", 663},
      {"('k=v'):gsub('(.)=(.)', function(k, v) return v .. k end)", "vk|1", 820},
      {"('^a,b'):gmatch('^%a')()", "^a", 536},
  });
}

TEST(PatternTest, MalformedItemsFailOnlyWhenReached) {
  ExpectMatches({
      {"('b'):find('a%')", "", 461},
      {"('a'):find('a%')", "malformed pattern (ends with '%')", 461},
      {"('b'):find('a[b')", "", 469},
      {"('a'):find('a[]')", "malformed pattern (missing ']')", 469},
      {"('a'):find('a%b(')", "unbalanced pattern", 473},
      {"('a'):find('%fa')", "missing '[' after '%f' in pattern", 467},
      {"('a'):find('%f[a')", "malformed pattern (missing ']')", 476},
      {"('b'):match('a)')", "", 469},
      {"('a'):match('a)')", "invalid pattern capture", 467},
      {"('a'):match('(a')", "unfinished capture", 464},
      {"('a'):gsub('(a', 'x')", "x|1", 513},
      {"('a'):match('(a%1)')", "invalid capture index", 492},
      {"('a'):match('%0')", "invalid capture index", 464},
      {"('a'):gsub('a', '%2')", "invalid capture index", 498},
      {"(''):match(('()'):rep(33))", "too many captures", 583},
  });
}

}  // namespace
}  // namespace kdb::script
