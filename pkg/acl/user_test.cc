// e2e/differential/acl_test.py compares many more rules with Redis.
#include "pkg/acl/user.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/acl/absent_commands.h"
#include "pkg/base/crc32c.h"

namespace kdb::acl {
namespace {

using ::testing::HasSubstr;

// Returns "ok", or why the command is denied.
std::string Verdict(std::string_view rules, std::string_view line) {
  const User user = User::Parse(rules).value();
  const std::vector<std::string_view> args = SplitRules(line);
  const redis::Command* command = nullptr;
  EXPECT_TRUE(redis::Resolve(args, &command).ok()) << line;
  const Denial denial = user.Check(*command, args);
  if (denial.reason == Denial::kCommand) return "command";
  if (denial) return std::string(args[static_cast<size_t>(denial.at)]);
  return user.CheckSortPatterns(*command, args).empty() ? "ok" : "pattern";
}

TEST(UserTest, TheLastRuleThatCoversACommandDecides) {
  EXPECT_EQ(Verdict("~* +@all -@write +set", "set k v"), "ok");
  EXPECT_EQ(Verdict("~* +set -@write", "set k v"), "command");
  EXPECT_EQ(Verdict("+client -client|kill", "client id"), "ok");
  EXPECT_EQ(Verdict("+client -client|kill", "client kill x"), "command");
  EXPECT_EQ(Verdict("+select|0", "select 0"), "ok");
  EXPECT_EQ(Verdict("+select|0", "select 1"), "command");
  EXPECT_EQ(Verdict("", "auth x"), "ok");
}

TEST(UserTest, AKeyNeedsTheAccessThatItsCommandHas) {
  EXPECT_EQ(Verdict("+@all %W~k", "set k v"), "ok");
  EXPECT_EQ(Verdict("+@all %W~k", "set k v get"), "k");
  EXPECT_EQ(Verdict("+@all %R~a %W~b", "copy a b"), "ok");
  EXPECT_EQ(Verdict("+@all %R~a %W~b", "copy b a"), "b");
  EXPECT_EQ(Verdict("+@all ~a[0-9]", "mget a1 ax"), "ax");
}

TEST(UserTest, OneSelectorMustAllowAllOfACommand) {
  EXPECT_EQ(Verdict("+mget ~a (+mget ~b)", "mget b"), "ok");
  EXPECT_EQ(Verdict("+mget ~a (+mget ~b)", "mget a b"), "b");
}

TEST(UserTest, ASelectorFindsTheCommandsThatAnEarlierLevelLacks) {
  const User user = User::Parse("+@all -lmovem").value();
  const Selector& selector = user.selectors().front();
  const redis::Command* newer = redis::FindCommand("lmovem");
  EXPECT_EQ(selector.FindNewerCommand(newer->level - 1), newer);
  EXPECT_EQ(selector.FindNewerCommand(newer->level), nullptr);
}

TEST(UserTest, ACheckEndsWithItsBudget) {
  const User user = User::Parse("+@all ~*:a:* ~*:b:* ~x* &*:a &*x").value();
  const std::string name(100'000, 'x');
  for (const std::string_view command : {"set", "publish"}) {
    const std::string_view args[] = {command, name, "v"};
    const redis::Command& row = *redis::FindCommand(command);
    EXPECT_FALSE(user.Check(row, args));
    CheckBudget budget(10'000);
    const Denial denial = user.Check(row, args, 0, budget);
    EXPECT_TRUE(denial && denial.over_budget);
    EXPECT_LT(budget.used(), 20'000);
    EXPECT_THAT(DenialText(denial, "app", row, args), HasSubstr("takes too long"));
  }
}

TEST(UserTest, AScriptsDenialIsDecodedFromItsReply) {
  const std::string_view args[] = {"get", "k"};
  const std::pair<Denial::Reason, std::string> released[] = {
      {Denial::kCommand, "User o'hara has no permissions to run the 'get' command"},
      {Denial::kDatabase, "No permissions to access database"},
      {Denial::kKey, "No permissions to access a key"},
      {Denial::kChannel, "No permissions to access a channel"}};
  for (const auto& [reason, text] : released) {
    EXPECT_EQ(DenialText({reason, 1}, "o'hara", *redis::FindCommand("get"), args), text);
    const std::string reply = "*2\r\n+OK\r\n-ERR ACL failure in script: " + text + " script: x\r\n";
    const std::optional<ScriptDenial> denial = FindScriptDenial(reply);
    ASSERT_TRUE(denial.has_value()) << text;
    EXPECT_EQ(denial->reason, reason);
    EXPECT_EQ(denial->command, reason == Denial::kCommand ? "get" : "");
    EXPECT_FALSE(FindScriptDenial("+ERR ACL failure in script: " + text).has_value());
    EXPECT_FALSE(FindScriptDenial("-NOPERM " + text).has_value());
  }
}

TEST(UserTest, ACommandsBudgetBoundsTheWorstPattern) {
  const User user = User::Parse("+@all ~*" + std::string(30'000, 'x') + "y").value();
  const std::string name(1 << 20, 'x');
  const std::string_view args[] = {"get", name};
  EXPECT_TRUE(user.Check(*redis::FindCommand("get"), args).over_budget);
}

TEST(UserTest, ASubscriptionsPatternMustBeOneOfTheUsers) {
  EXPECT_EQ(Verdict("+@all &c*", "publish c1 other"), "ok");
  EXPECT_EQ(Verdict("+@all &c*", "psubscribe c* c1*"), "c1*");
  EXPECT_EQ(Verdict("+@all &c*", "ssubscribe c1 d"), "d");
  EXPECT_EQ(Verdict("+@all", "unsubscribe d"), "ok");
}

// redis#10106 and redis#12522.
TEST(UserTest, SortReadsOtherKeysOnlyForAUserThatMayReadAll) {
  EXPECT_EQ(Verdict("+@all ~l", "sort l by w*"), "pattern");
  EXPECT_EQ(Verdict("+@all ~l", "sort_ro l get w*"), "pattern");
  EXPECT_EQ(Verdict("+@all ~l", "sort l by nosort"), "ok");
  EXPECT_EQ(Verdict("+@all %R~*", "sort l by w*"), "ok");
  EXPECT_EQ(Verdict("+@all ~l", "sort_ro secret"), "secret");
}

// redis#15478.
TEST(UserTest, TheKeyThatACommandReallyUsesIsChecked) {
  EXPECT_EQ(Verdict("+@all ~l ~by", "sort l store by store secret"), "secret");
  EXPECT_EQ(Verdict("+@all ~g", "georadius g 0 0 1 m store g store secret"), "secret");
  EXPECT_EQ(Verdict("+@all ~s ~streams", "xreadgroup group streams s streams secret >"), "secret");
}

// redis#5872.
TEST(UserTest, ABadRuleChangesNothing) {
  User user;
  const std::vector<std::string_view> rules = {"on", "+get", "+nope"};
  std::string error;
  EXPECT_EQ(user.Apply(rules, &error).message(),
            "rule 3: Unknown command or category name in ACL: '+nope'");
  EXPECT_THAT(error, HasSubstr("modifier '+nope'"));
  EXPECT_EQ(user.Text(), User().Text());
}

// redis#6418, redis#11600 and valkey#1514.
TEST(UserTest, RefusesRulesWhoseTextWouldMeanSomethingElse) {
  for (const std::string_view rule : {"~a reset", "&a\nb", "+select|0 +@all", "(~a))", "%", "%~"}) {
    EXPECT_FALSE(User().Apply({&rule, 1}).ok()) << rule;
  }
  EXPECT_EQ(User::Parse("~a %R~* %W~*")->PermissionsText(), "~* resetchannels -@all");
}

TEST(UserTest, KeepsOnlyTheHashesOfPasswords) {
  const User user = User::Parse("on >abc >other").value();
  EXPECT_THAT(user.Text(), HasSubstr("#ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61"));
  EXPECT_TRUE(user.Accepts(HashPassword("other")));
  EXPECT_FALSE(user.Accepts(HashPassword("")));
  EXPECT_FALSE(User::Parse("off nopass")->Accepts(HashPassword("")));
}

TEST(UserTest, RulesAreBounded) {
  User user = User::Parse("~" + std::string(kMaxRulesBytes / 2, 'a')).value();
  const std::string more = "&" + std::string(kMaxRulesBytes / 2, 'b');
  EXPECT_FALSE(user.Apply(SplitRules(more)).ok());
  EXPECT_FALSE(CheckUserName(std::string(kMaxNameBytes + 1, 'a')).ok());
}

TEST(UserTest, StoredRulesMayNameCommandsOfANewerRelease) {
  EXPECT_FALSE(User::Parse("+newer").ok());
  EXPECT_EQ(User::Parse("+newer -@newer", Source::kStored)->PermissionsText(),
            "resetchannels -@all +newer -@newer");
}

TEST(UserTest, RulesMayNameCommandsThatOnlyRedisHas) {
  EXPECT_TRUE(User::Parse("-debug +module|load -config|rewrite").ok());
  for (const redis::Command* command : redis::AllCommands()) {
    EXPECT_FALSE(IsAbsentCommand(command->name))
        << "stored users may deny " << command->name
        << " by a category in absent_commands.cc: add that category before you drop the name";
    for (const redis::Command& below : command->subcommands) {
      EXPECT_FALSE(IsAbsentCommand(below.name));
    }
  }
}

// Rules are parsed at any apply level, and MODULE was absent before kStepLevel.
TEST(UserTest, RulesAboutModulesCoverNoEarlierCommand) {
  for (const std::string name : {"module", "module|list", "module|load", "module|nosuch"}) {
    const User allowed = User::Parse("-@all +" + name, Source::kStored).value();
    const User denied = User::Parse("+@all -" + name, Source::kStored).value();
    for (const std::string_view line : {"memory help", "role", "config help", "time"}) {
      const std::vector<std::string_view> args = SplitRules(line);
      const redis::Command* command = nullptr;
      ASSERT_TRUE(redis::Resolve(args, &command).ok());
      EXPECT_TRUE(allowed.Check(*command, args)) << name << " " << line;
      EXPECT_FALSE(denied.Check(*command, args)) << name << " " << line;
    }
  }
}

// Replicas check the commands of scripts, so these facts must not change within an apply level.
TEST(UserTest, CategoriesAndKeyFlagsOfLevel7StayTheSame) {
  std::string facts;
  auto add = [&facts](const redis::Command& row) {
    facts += fmt::format("{} {} {} {} {} {} {}\n", row.name, row.categories, row.keys[0].flags,
                         row.keys[1].flags, row.keys[2].flags, row.flags & redis::kNoAuth,
                         row.traits & (redis::kNamesChannels | redis::kNamesPatterns));
  };
  for (const redis::Command* command : redis::AllCommands()) {
    if (command->level > kUserLevel) continue;
    add(*command);
    for (const redis::Command& below : command->subcommands) {
      if (below.level <= kUserLevel) add(below);
    }
  }
  EXPECT_EQ(Crc32c(facts), 2193406879u) << "give new commands a new apply level";
}

TEST(UserTest, AnErrorQuotesACommandRuleButNoPartOfAPassword) {
  const auto error = [](std::string_view rules) { return User::Parse(rules).status().ToString(); };
  EXPECT_THAT(error("on +@all -@dangerus"), HasSubstr("'-@dangerus'"));
  EXPECT_THAT(error("on >two +s3cret!"), ::testing::Not(HasSubstr("s3cret")));
  EXPECT_THAT(error("on +@all>secret"), ::testing::Not(HasSubstr("secret")));
}

}  // namespace
}  // namespace kdb::acl
