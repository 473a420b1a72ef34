#include "pkg/acl/default_user.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kdb::acl {
namespace {

using Hashes = std::vector<std::string>;

const EditContext kProxyWithFile{.finalized = true, .file = Hashes{HashPassword("file")}};
const EditContext kProxyWithoutFile{.finalized = true, .file = Hashes{}};
const EditContext kTool{.finalized = true};

EditContext Unfinalized(EditContext edit) {
  edit.finalized = false;
  return edit;
}

// Empty `stored`: the built-in user.
absl::StatusOr<User> Edited(const std::string& stored, std::string_view rules,
                            const EditContext& edit) {
  return EditUser(kDefaultUser, stored.empty() ? nullptr : &stored, SplitRules(rules), edit);
}

bool HasFile(const absl::StatusOr<User>& user) {
  return UsesPasswordFile(kDefaultUser, user.value().Text(), /*declared=*/false);
}

TEST(DefaultUserTest, RulesWithoutAPasswordLeaveThePasswordsWithTheFile) {
  for (const EditContext& edit : {kProxyWithFile, kProxyWithoutFile, kTool}) {
    const std::string marked = Edited("", "-flushall", edit)->Text();
    EXPECT_EQ(marked, "on sanitize-payload ~* &* +@all -flushall password-file");
    EXPECT_EQ(Edited(Edited(marked, "off", edit)->Text(), "on", edit)->Text(), marked);
    EXPECT_EQ(Edited("on nopass ~* &* +@all", "-flushall", edit)->Text(), marked);
  }
}

TEST(DefaultUserTest, RulesWithAPasswordStartFromTheFileAndLeaveIt) {
  EXPECT_THAT(Edited("", ">own", kProxyWithFile)->hashes(),
              ::testing::ElementsAre(HashPassword("file"), HashPassword("own")));
  EXPECT_THAT(Edited("", ">own", kTool)->hashes(), ::testing::ElementsAre(HashPassword("own")));
  for (const char* rules : {">own", "<file", "resetpass", "reset", "nopass"}) {
    EXPECT_FALSE(HasFile(Edited("", rules, kProxyWithFile))) << rules;
  }
  EXPECT_TRUE(absl::IsInvalidArgument(Edited("", "<other", kProxyWithFile).status()));
}

TEST(DefaultUserTest, OnlyANopassThatIsNoCopyOverridesTheFile) {
  const std::string copied = "on nopass ~* +@all";
  EXPECT_TRUE(UsesPasswordFile(kDefaultUser, copied, /*declared=*/false));
  EXPECT_FALSE(UsesPasswordFile(kDefaultUser, copied, /*declared=*/true));
  EXPECT_FALSE(UsesPasswordFile("app", copied, /*declared=*/false));
  const std::string open = Edited(copied, "nopass", kTool)->Text();
  EXPECT_FALSE(HasFile(Edited(open, "-flushall", kProxyWithFile)));
  EXPECT_TRUE(Edited(open, "-flushall", kProxyWithFile)->nopass());
  EXPECT_EQ(Edited(open, ">own", kTool)->mark(), FileMark::kNone);
}

TEST(DefaultUserTest, BeforeTheFinalizationItStoresNoMarkAndNoCopyOfAPassword) {
  const std::string rights = "~* &* +@all -flushall";
  EXPECT_TRUE(
      absl::IsFailedPrecondition(Edited("", "-flushall", Unfinalized(kProxyWithFile)).status()));
  EXPECT_EQ(Edited("", "off", Unfinalized(kProxyWithFile))->Text(),
            "off sanitize-payload ~* &* +@all");
  EXPECT_EQ(Edited("", "-flushall resetpass >own", Unfinalized(kProxyWithFile))->Text(),
            "on sanitize-payload #" + HashPassword("own") + " " + rights);
  const std::string copied = Edited("", "-flushall", Unfinalized(kProxyWithoutFile))->Text();
  EXPECT_EQ(copied, "on nopass sanitize-payload " + rights);
  EXPECT_EQ(Edited(copied, "on", Unfinalized(kProxyWithFile))->Text(), copied);
  EXPECT_EQ(Edited("", "off", Unfinalized(kTool))->Text(), "off sanitize-payload ~* &* +@all");
  EXPECT_TRUE(absl::IsFailedPrecondition(Edited("", "-flushall", Unfinalized(kTool)).status()));
  EXPECT_TRUE(
      absl::IsFailedPrecondition(Edited("", "nopass", Unfinalized(kProxyWithFile)).status()));
}

TEST(DefaultUserTest, AUserThatHasLostTheFileIsNotTurnedOnWithoutAPassword) {
  const std::string off = Edited("", "off", Unfinalized(kTool))->Text();
  for (const EditContext& edit : {Unfinalized(kTool), kTool, kProxyWithFile}) {
    EXPECT_THAT(Edited(off, "on", edit).status().ToString(),
                ::testing::HasSubstr("kdbctl user delete default"));
    EXPECT_TRUE(Edited(off, "on >own", edit).ok());
  }
}

TEST(DefaultUserTest, OnlyTheStoredRulesOfDefaultHaveAMark) {
  for (const std::string mark : {"password-file", "no-password-file"}) {
    EXPECT_EQ(WordOf(ParseToStore(kDefaultUser, "on +get " + mark)->mark()), mark);
    EXPECT_FALSE(ParseToStore("app", "on +get " + mark).ok());
    EXPECT_FALSE(Edited("", mark, kTool).ok());
  }
}

}  // namespace
}  // namespace kdb::acl
