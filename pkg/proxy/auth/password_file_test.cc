#include "pkg/proxy/auth/password_file.h"

#include <fmt/format.h>
#include <gmock/gmock.h>

#include <cstdio>
#include <fstream>
#include <sstream>
#include <string>
#include <string_view>

#include "pkg/testing/temporary_directory.h"

namespace kdb::proxy {
namespace {

class PasswordsTest : public ::testing::Test {
 protected:
  void Write(std::string_view text) { std::ofstream(path_, std::ios::binary) << text; }

  testing::TemporaryDirectory directory_;
  const std::string path_ = directory_ / "passwords";
  std::ostringstream log_;
  Passwords passwords_{path_, obs::StreamLogger(log_)};
};

TEST_F(PasswordsTest, EveryLineIsValidAndAChangeIsRead) {
  std::remove(path_.c_str());
  EXPECT_FALSE(passwords_.Reload().ok());
  EXPECT_FALSE(passwords_.Accepts(""));
  Write("old\nnew\r\n\n");
  ASSERT_TRUE(passwords_.Reload().ok());
  EXPECT_TRUE(passwords_.Accepts("old"));
  EXPECT_TRUE(passwords_.Accepts("new"));
  EXPECT_FALSE(passwords_.Accepts("ne"));
  EXPECT_FALSE(passwords_.Accepts("newer"));
  EXPECT_FALSE(passwords_.Accepts(""));
  Write("new\n");
  ASSERT_TRUE(passwords_.Reload().ok());
  EXPECT_FALSE(passwords_.Accepts("old"));
  Write("\n");
  EXPECT_FALSE(passwords_.Reload().ok());
  EXPECT_TRUE(passwords_.Accepts("new"));
}

TEST_F(PasswordsTest, AnErrorThatLastsIsLoggedOnce) {
  Write("word\n");
  ASSERT_TRUE(passwords_.Reload().ok());
  log_.str("");
  for (int check = 0; check < 3; ++check) passwords_.Check();
  EXPECT_EQ(log_.str(), "");
  for (int i = 0; i < 2; ++i) {
    std::remove(path_.c_str());
    for (int check = 0; check < 3; ++check) passwords_.Check();
    Write("word\n");
    for (int check = 0; check < 3; ++check) passwords_.Check();
  }
  const std::string one_time = fmt::format(
      "error: password file {0}: cannot be read, or is empty; keeping the current passwords\n"
      "info: password file {0} is readable again\n",
      path_);
  EXPECT_EQ(log_.str(), one_time + one_time);
}

TEST_F(PasswordsTest, ACommentIsNoPassword) {
  Write("#\n# Managed by a tool\nword\n");
  ASSERT_TRUE(passwords_.Reload().ok());
  EXPECT_TRUE(passwords_.Accepts("word"));
  EXPECT_FALSE(passwords_.Accepts("#"));
  EXPECT_EQ(passwords_.Hashes().size(), 1u);
  EXPECT_THAT(log_.str(), ::testing::HasSubstr("was loaded: 1 password\n"));
  EXPECT_THAT(log_.str(), ::testing::HasSubstr(path_ + ": comments are ignored (line 1, 2)"));
}

TEST_F(PasswordsTest, AFileThatIsBeingWrittenIsNotLoaded) {
  Write("old\n");
  ASSERT_TRUE(passwords_.Reload().ok());
  for (const char* part : {"", "n", "ne", "new"}) {
    Write(part);
    passwords_.Check();
    EXPECT_FALSE(passwords_.Accepts(part));
    EXPECT_TRUE(passwords_.Accepts("old"));
  }
  passwords_.Check();
  EXPECT_TRUE(passwords_.Accepts("new"));
  EXPECT_FALSE(passwords_.Accepts("old"));
}

TEST_F(PasswordsTest, APasswordWithAHashChangesThroughTheExtraFile) {
  const std::string extra = directory_ / "extra";
  Passwords both(path_, obs::NullLogger(), extra);
  Write("new\n");
  std::ofstream(extra) << "#old\n";
  ASSERT_TRUE(both.Reload().ok());
  EXPECT_TRUE(both.Accepts("#old"));
  EXPECT_TRUE(both.Accepts("new"));
}

TEST_F(PasswordsTest, LinesAreReadAsPeopleMeanThem) {
  for (std::string_view text :
       {"one\ntwo words", "one\r\ntwo words\r\n", "\xef\xbb\xbfone\ntwo words\n",
        "one  \n \t \ntwo words\t\n", "one\rtwo words\r"}) {
    Write(text);
    ASSERT_TRUE(passwords_.Reload().ok());
    for (const char* valid : {"one", "two words"}) EXPECT_TRUE(passwords_.Accepts(valid)) << text;
    for (const char* none : {"", " ", "\t", " \t ", "two"})
      EXPECT_FALSE(passwords_.Accepts(none)) << text;
  }
}

TEST_F(PasswordsTest, ABlankAtTheEndMayBeMeant) {
  Write("word \n");
  ASSERT_TRUE(passwords_.Reload().ok());
  EXPECT_TRUE(passwords_.Accepts("word "));
  EXPECT_TRUE(passwords_.Accepts("word"));
  EXPECT_FALSE(passwords_.Accepts("word  "));
}

TEST_F(PasswordsTest, AnotherEncodingIsRefusedByName) {
  const std::string_view utf16("\xff\xfew\0o\0r\0d\0", 10);
  const std::string error = "password file " + path_ + ": the file is in UTF-16: save it as UTF-8";
  Write(utf16);
  EXPECT_EQ(passwords_.Reload(), absl::InvalidArgumentError(error));
  Write("old\n");
  ASSERT_TRUE(passwords_.Reload().ok());
  log_.str("");
  Write(utf16);
  passwords_.Check();
  passwords_.Check();
  EXPECT_TRUE(passwords_.Accepts("old"));
  EXPECT_EQ(log_.str(), "error: " + error + "; keeping the current passwords\n");
}

TEST_F(PasswordsTest, OtherBytesThanUtf8AreTakenAsTheyAre) {
  Write("p\xe4ss\n");
  ASSERT_TRUE(passwords_.Reload().ok());
  EXPECT_TRUE(passwords_.Accepts("p\xe4ss"));
  EXPECT_THAT(log_.str(),
              ::testing::HasSubstr("warning: password file " + path_ + " is not in UTF-8"));
}

TEST_F(PasswordsTest, AnExtraFileAddsPasswordsWhileItExists) {
  const std::string extra = directory_ / "extra";
  Passwords both(path_, obs::NullLogger(), extra);
  Write("new");
  std::ofstream(extra) << "old\nnew";
  ASSERT_TRUE(both.Reload().ok());
  EXPECT_TRUE(both.Accepts("old"));
  EXPECT_EQ(both.Hashes().size(), 2u);
  std::remove(extra.c_str());
  ASSERT_TRUE(both.Reload().ok());
  EXPECT_FALSE(both.Accepts("old"));
  EXPECT_FALSE(both.Accepts(""));
  EXPECT_TRUE(both.Accepts("new"));
}

}  // namespace
}  // namespace kdb::proxy
