#include "pkg/base/password_lines.h"

#include <fmt/format.h>
#include <gmock/gmock.h>

namespace kdb {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;

std::vector<std::string> PasswordsOfText(const std::string& content) {
  return ParsePasswordLines(content).value().passwords;
}

TEST(PasswordLinesTest, CommentsAndSeparatorsAreLeftOut) {
  for (const std::string line : {"#", "# Managed by a tool", "#old", "  # note", "---", "; note",
                                 "// note", "====", "{", ";a note", "//a note"}) {
    EXPECT_THAT(PasswordsOfText(line + "\r\nnew\r\n"), ElementsAre("new")) << line;
    EXPECT_THAT(PasswordsOfText("new\n" + line), ElementsAre("new")) << line;
  }
}

TEST(PasswordLinesTest, IgnoredLinesAreNamedOnlyByNumber) {
  EXPECT_EQ(ParsePasswordLines("one\n\ntwo\n")->ignored, "");
  EXPECT_THAT(ParsePasswordLines("#\n\n#secret\nnew\n")->ignored,
              AllOf(HasSubstr("(line 1, 3)"), Not(HasSubstr("secret"))));
}

TEST(PasswordLinesTest, PunctuationWithinAPasswordStays) {
  EXPECT_THAT(PasswordsOfText("a#b\n//Zx8\n;k\n--x\na # b\n\u5bc6\u7801"),
              ElementsAre("a#b", "//Zx8", ";k", "--x", "a # b", "\u5bc6\u7801"));
}

TEST(PasswordLinesTest, TheOnlyLineMayBeginWithAHash) {
  for (const std::string password : {"#k3x9", "#!$%^&*", "!!!", "!two words"}) {
    EXPECT_THAT(PasswordsOfText("\n" + password + "\n \n"), ElementsAre(password));
  }
}

TEST(PasswordLinesTest, AHeaderAloneIsRefused) {
  for (const char* content : {"#", "# Managed by a tool\n\n", "#Managed by a tool\n\n", "---\n",
                              "; note", ";a note", "// note", "//a note"}) {
    EXPECT_THAT(ParsePasswordLines(content).status().ToString(),
                HasSubstr("its only line looks like a comment"))
        << content;
  }
  EXPECT_THAT(ParsePasswordLines("# header\n#k3x9\n").status().ToString(),
              HasSubstr("has no password: comments are ignored (line 1, 2)"));
  EXPECT_EQ(ParsePasswordLines(" \n").status().message(), "it has no password");
}

TEST(PasswordLinesTest, AFileThatACrashFilledWithZerosIsRefused) {
  for (const std::string start : {"", "whole\n", "half"}) {
    EXPECT_THAT(ParsePasswordLines(start + std::string(8, '\0')).status().ToString(),
                HasSubstr("NUL bytes"));
  }
}

TEST(PasswordLinesTest, TheShortEndOfWrappedBase64IsLeftOut) {
  for (const size_t width : {64, 76}) {
    const std::string start(width, 'Z');
    for (const std::string end : {"Tg==", "Tg4k", "Tg4kZw=="}) {
      const PasswordLines found = ParsePasswordLines(fmt::format("{}\n{}\n", start, end)).value();
      EXPECT_THAT(found.passwords, ElementsAre(start));
      EXPECT_THAT(found.ignored, HasSubstr("line 2 is ignored as the end of wrapped base64"));
    }
  }
}

TEST(PasswordLinesTest, AShortPasswordMayFollowAWholeLongOne) {
  for (const std::string& whole : {std::string(64, 'a'), std::string(63, 'Z') + "="}) {
    EXPECT_THAT(PasswordsOfText(whole + "\nhunter22"), ElementsAre(whole, "hunter22"));
  }
}

}  // namespace
}  // namespace kdb
