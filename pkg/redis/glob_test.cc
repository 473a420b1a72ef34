#include "pkg/redis/glob.h"

#include <gtest/gtest.h>

#include <string>
#include <string_view>

#include "pkg/base/random.h"

namespace kdb::redis {
namespace {

void ExpectMatches(std::string_view pattern, std::string_view text) {
  EXPECT_TRUE(GlobMatch(pattern, text)) << pattern << " " << text;
}

void ExpectNoMatch(std::string_view pattern, std::string_view text) {
  EXPECT_FALSE(GlobMatch(pattern, text)) << pattern << " " << text;
}

TEST(GlobMatch, ComparesLiterals) {
  ExpectMatches("", "");
  ExpectMatches("abc", "abc");
  ExpectNoMatch("abc", "abd");
  ExpectNoMatch("abc", "ab");
  ExpectNoMatch("abc", "abcd");
  ExpectNoMatch("", "a");
  ExpectNoMatch("a", "");
}

TEST(GlobMatch, StarsTakeAnyStretch) {
  ExpectMatches("*", "");
  ExpectMatches("*", "abc");
  ExpectMatches("a*", "a");
  ExpectMatches("a**", "a");
  ExpectMatches("*c", "abc");
  ExpectMatches("a*b*c", "aXbbYcc");
  ExpectMatches("*ab*ab*", "abcab");
  ExpectNoMatch("*ab*ab*", "abc");
  ExpectNoMatch("*a", "ab");
}

// The beginning takes so many comparisons that a caller who pays nothing gets the other algorithm.
TEST(GlobMatch, CostlyPatternsMatchAsThePricedSearchDoes) {
  Random random(1);
  const auto draw = [&random](std::string_view bytes) {
    std::string drawn(random.Uniform(7), '\0');
    for (char& c : drawn) c = bytes[random.Uniform(bytes.size())];
    return drawn;
  };
  int matches = 0;
  for (int i = 0; i < 1000; ++i) {
    const std::string pattern =
        "*" + std::string(120 + random.Uniform(12), 'a') + "!" + draw("ab***??[]^-\\");
    const std::string text = std::string(300, 'a') + "!" + draw("aab-\xff");
    const bool expected = GlobMatch(pattern, text, [](int64_t) { return true; });
    ASSERT_EQ(GlobMatch(pattern, text), expected) << pattern << " " << text;
    matches += expected ? 1 : 0;
  }
  EXPECT_GT(matches, 30);
  EXPECT_TRUE(GlobMatchIgnoreCase("*" + std::string(200, 'A') + "b", std::string(500, 'a') + "B"));
  ExpectNoMatch("*" + std::string(200, 'a') + "b" + std::string(400, '?'), std::string(500, 'a'));
}

TEST(GlobMatch, OnlyOneStarMatchesTheEmptyText) {
  ExpectNoMatch("**", "");
  ExpectNoMatch("?", "");
}

TEST(GlobMatch, ClassesTakeOneByte) {
  ExpectMatches("[abc]x", "bx");
  ExpectMatches("[a-c]", "b");
  ExpectMatches("[c-a]", "b");
  ExpectNoMatch("[a-c]", "d");
  ExpectMatches("[^a-c]", "d");
  ExpectNoMatch("[^a-c]", "a");
  ExpectMatches("[\\]]", "]");
  ExpectMatches("[\\-x]", "-");
  ExpectMatches("h[ae]*o", "hallo");
  ExpectNoMatch("[]", "a");
}

TEST(GlobMatch, AnUnclosedClassEndsWithThePattern) {
  ExpectMatches("[a", "a");
  ExpectMatches("[^", "x");
  ExpectNoMatch("[", "[");
  ExpectMatches("[a-", "-");
  // The bracket is the end of the range.
  ExpectMatches("[a-]", "^");
}

TEST(GlobMatch, BackslashTakesTheNextByteLiterally) {
  ExpectMatches("a\\*", "a*");
  ExpectNoMatch("a\\*", "ab");
  ExpectMatches("\\a\\?", "a?");
  ExpectMatches("a\\", "a\\");
}

TEST(GlobMatch, TakesAnyByte) {
  ExpectMatches(std::string_view("a\0*", 3), std::string_view("a\0b", 3));
  ExpectMatches("?\xff", "\x80\xff");
}

TEST(GlobMatch, IsPolynomial) {
  std::string pattern;
  for (int i = 0; i < 500; ++i) pattern += "a*";
  ExpectNoMatch(pattern + "b", std::string(5'000, 'a'));
}

TEST(GlobMatchIgnoreCase, FoldsAscii) {
  EXPECT_TRUE(GlobMatchIgnoreCase("MAX*[A-C]", "maxmemb"));
  EXPECT_TRUE(GlobMatchIgnoreCase("max*", "MaxMem"));
  EXPECT_FALSE(GlobMatch("MAX*", "maxmem"));
}

TEST(GlobPrefix, IsWhatEveryMatchBeginsWith) {
  const struct {
    const char* pattern;
    const char* prefix;
    bool exact;
  } kCases[] = {
      {"", "", true},         {"abc", "abc", true},     {"abc*", "abc", false},
      {"*", "", false},       {"a?c", "a", false},      {"ab[c]", "ab", false},
      {"a\\*b", "a*b", true}, {"a\\*b*", "a*b", false}, {"ab\\", "ab\\", true},
  };
  for (const auto& c : kCases) {
    bool exact = !c.exact;
    EXPECT_EQ(GlobPrefix(c.pattern, &exact), c.prefix) << c.pattern;
    EXPECT_EQ(exact, c.exact) << c.pattern;
  }
}

}  // namespace
}  // namespace kdb::redis
