#include "pkg/ctl/standalone/password.h"

#include <gmock/gmock.h>

namespace kdb::ctl {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

absl::StatusOr<std::vector<std::string>> ChosenPasswords(const StandaloneOptions& options,
                                                         const Variables& variables) {
  std::vector<std::string> warnings;
  return ChoosePasswords(options, variables, &warnings);
}

// SharePasswords makes the file, in memory.
absl::StatusOr<std::vector<std::string>> PasswordsOfFile(const std::string& content) {
  return ChosenPasswords({}, {{"KDB_PASSWORD_FILE", *SharePasswords({content})}});
}

TEST(StandalonePassword, IsReadAsPeopleSaveIt) {
  EXPECT_THAT(*PasswordsOfFile("\xEF\xBB\xBFone\r\n\r\ntwo\r"), ElementsAre("one", "two"));
  EXPECT_THAT(*ChosenPasswords({}, {{"KDB_PASSWORD", "one\r"}}), ElementsAre("one"));
  EXPECT_THAT(*ChosenPasswords({}, {{"KDB_PASSWORD", ""}}), IsEmpty());
}

TEST(StandalonePassword, IsNotAComment) {
  const Variables variables{{"KDB_PASSWORD_FILE", *SharePasswords({"# note", "one"})}};
  std::vector<std::string> warnings;
  EXPECT_THAT(*ChoosePasswords({}, variables, &warnings), ElementsAre("one"));
  EXPECT_THAT(warnings, ElementsAre(HasSubstr("comments are ignored (line 1)")));
  EXPECT_THAT(*ChosenPasswords({}, {{"KDB_PASSWORD", "#one"}}), ElementsAre("#one"));
}

TEST(StandalonePassword, IsNeverDroppedForABadSource) {
  const auto refusal = [](const Variables& variables) {
    return ChosenPasswords({}, variables).status().ToString();
  };
  EXPECT_THAT(PasswordsOfFile(" \r").status().ToString(), HasSubstr("has no password"));
  EXPECT_THAT(refusal({{"KDB_PASSWORD_FILE", "/"}}), HasSubstr("Is a directory"));
  EXPECT_THAT(refusal({{"KDB_PASSWORD_FILE", "/dev/zero"}}), HasSubstr("larger than 64 KiB"));
  EXPECT_THAT(refusal({{"KDB_PASSWORD_FILE", "secret"}}),
              AllOf(HasSubstr("No such file"), Not(HasSubstr("secret"))));
  EXPECT_THAT(refusal({{"KDB_PASSWORD", "a\nb"}}), HasSubstr("several lines"));
}

TEST(StandalonePassword, MustBeTheSameInAllSources) {
  StandaloneOptions options;
  options.password = "one";
  EXPECT_THAT(*ChosenPasswords(options, {{"KDB_PASSWORD", "one"}}), ElementsAre("one"));
  EXPECT_THAT(ChosenPasswords(options, {{"KDB_PASSWORD", "two"}}).status().ToString(),
              HasSubstr("--requirepass and KDB_PASSWORD give different passwords"));
}

TEST(StandalonePassword, OfOtherImagesIsNamedInTheWarning) {
  EXPECT_THAT(NoPasswordWarning({{"REDIS_PASSWORD", "secret"}}, false),
              AllOf(HasSubstr("REDIS_PASSWORD is not read"), Not(HasSubstr("secret"))));
  EXPECT_THAT(NoPasswordWarning({{"REDIS_ARGS", "--requirepass x"}}, false),
              HasSubstr("REDIS_ARGS is not read"));
  for (const char* name : {"KEYDB_PASSWORD", "DFLY_requirepass"}) {
    EXPECT_EQ(UnreadPasswordVariable({{name, "secret"}}), name);
  }
}

TEST(StandalonePassword, IsNotTakenForASwitchOfAnotherImage) {
  EXPECT_EQ(UnreadPasswordVariable({{"REDIS_PASSWORD", ""}, {"REDIS_BYPASS_CACHE", "1"}}), "");
  EXPECT_EQ(UnreadPasswordVariable({{"VALKEY_PASSWORD_FILE", "/p"}}), "VALKEY_PASSWORD_FILE");
}

TEST(StandalonePassword, IsNotOverriddenInSilence) {
  metapb::UsersReply users;
  EXPECT_EQ(*CheckDefaultUser(users, true, "m:1"), "");
  catalog::User* user = users.add_users();
  user->set_name("default");
  user->set_rules("off");
  EXPECT_THAT(*CheckDefaultUser(users, true, "m:1"), HasSubstr("is ignored"));
  for (const char* uses_file : {"on nopass", "on password-file"}) {
    user->set_rules(uses_file);
    EXPECT_EQ(*CheckDefaultUser(users, true, "m:1"), "");
  }
  user->set_rules("on nopass no-password-file");
  EXPECT_THAT(*CheckDefaultUser(users, false, "m:1"), HasSubstr("no password"));
  EXPECT_TRUE(absl::IsFailedPrecondition(CheckDefaultUser(users, true, "m:1").status()));
}

}  // namespace
}  // namespace kdb::ctl
