#include "pkg/acl/acl_file.h"

#include <gtest/gtest.h>

namespace kdb::acl {
namespace {

TEST(AclFileTest, TakesAFileAsPeopleSaveIt) {
  const auto users = ParseAclFile(
      "\xEF\xBB\xBF# users\r\n\r\nuser app on >secret\t(~a* +get) \r\n  # more\r\nuser other");
  ASSERT_TRUE(users.ok()) << users.status();
  ASSERT_EQ(users->size(), 2u);
  EXPECT_EQ(users->front().name, "app");
  EXPECT_TRUE(users->front().user.Accepts(HashPassword("secret")));
  EXPECT_EQ(users->front().user.selectors().size(), 2u);
  EXPECT_TRUE(ParseAclFile("")->empty());
}

TEST(AclFileTest, AnErrorNamesTheLineAndQuotesNothing) {
  const std::pair<std::string_view, std::string_view> kCases[] = {
      {"\nuser app on >two words", "line 2: rule 3: Syntax error"},
      {"# a\r\n>secret", "line 2: it should begin with the word 'user' and a name"},
      {"user app (~a >secret", "line 1: rule 1: Unmatched parenthesis"},
      {"user app\n\nuser app", "line 3: line 1 already has this user"}};
  for (const auto& [file, error] : kCases) {
    EXPECT_EQ(std::string(ParseAclFile(file).status().message()), error);
  }
  EXPECT_FALSE(ParseAclFile(std::string_view("\xFF\xFEu\0s\0", 6)).ok());
}

}  // namespace
}  // namespace kdb::acl
