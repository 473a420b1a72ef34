#include "pkg/migrate/password_file.h"

#include <gmock/gmock.h>

#include <fstream>

#include "pkg/testing/temporary_directory.h"

namespace kdb::migrate {
namespace {

using ::testing::HasSubstr;

class PasswordFileTest : public ::testing::Test {
 protected:
  static std::string Read(const std::string& path) {
    const absl::StatusOr<std::string> password = ReadPasswordFile(path);
    return password.value_or("refused: " + std::string(password.status().message()));
  }
  std::string ReadWith(const std::string& content) const {
    std::ofstream(directory_ / "token") << content;
    return Read(directory_ / "token");
  }

  const testing::TemporaryDirectory directory_;
};

TEST_F(PasswordFileTest, ReadsFilesAsPeopleSaveThem) {
  for (const char* content : {"a b", "a b\n", "a b\r\n\r\n", "# note\na b\n", "\uFEFFa b\n"}) {
    EXPECT_EQ(ReadWith(content), "a b");
  }
}

TEST_F(PasswordFileTest, NamesTheCauseAndNotTheContent) {
  EXPECT_THAT(ReadWith(" \n"), HasSubstr("has no password"));
  EXPECT_THAT(ReadWith("secret\nsecret"), HasSubstr("only one password"));
  EXPECT_THAT(ReadWith("secret\nsecret"), ::testing::Not(HasSubstr("secret")));
  EXPECT_THAT(ReadWith("\xFF\xFEs"), HasSubstr("UTF-16"));
  EXPECT_THAT(ReadWith(std::string(1 << 17, 's')), HasSubstr("too large"));
  EXPECT_THAT(Read(directory_ / "absent"), HasSubstr("No such file"));
  EXPECT_THAT(Read(directory_.path()), HasSubstr("regular file"));
}

}  // namespace
}  // namespace kdb::migrate
