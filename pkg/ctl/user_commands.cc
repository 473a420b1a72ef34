#include "pkg/ctl/user_commands.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

#include "pkg/acl/user.h"
#include "pkg/base/status.h"
#include "pkg/base/text.h"
#include "pkg/ctl/kv_commands.h"
#include "pkg/ctl/printable.h"

namespace kdb::ctl {
namespace {

constexpr char kRightsOfDefault[] = "on ~* &* +@all";

std::string RulesToShow(const catalog::User& stored) {
  const absl::StatusOr<acl::User> user = acl::User::Parse(stored.rules(), acl::Source::kStored);
  return user.ok() ? user->PublicText() : "(rules of a newer release)";
}

}  // namespace

std::string FormatUsers(const metapb::UsersReply& users, Output output) {
  const bool built_in = rpc::FindUser(users, acl::kDefaultUser) == nullptr;
  std::string text = built_in ? "default has all rights, and the proxies' password-file\n" : "";
  nlohmann::json list = nlohmann::json::array();
  for (const catalog::User& user : users.users()) {
    const std::string rules = RulesToShow(user);
    text += Printable(fmt::format("user {} {}", user.name(), rules));
    if (!user.declared_by().empty()) text += Printable("  # declared by " + user.declared_by());
    text += "\n";
    nlohmann::json json{{"declared_by", user.declared_by()}};
    AddBytes(json, "name", user.name());
    AddBytes(json, "rules", rules);
    list.push_back(json);
  }
  return output == Output::kText ? text : nlohmann::json{{"users", list}}.dump() + "\n";
}

absl::StatusOr<rpc::UserChanges> PlanSetUser(const metapb::UsersReply& now, const std::string& name,
                                             std::string_view rules) {
  KDB_RETURN_IF_ERROR(acl::CheckUserName(name));
  KDB_ASSIGN_OR_RETURN(const std::string_view text, TextOf(rules));
  const catalog::User* stored = rpc::FindUser(now, name);
  const bool built_in = stored == nullptr && name == acl::kDefaultUser;
  std::string_view before = built_in ? kRightsOfDefault : "";
  if (stored != nullptr) before = stored->rules();
  KDB_ASSIGN_OR_RETURN(acl::User user, acl::User::Parse(before, acl::Source::kStored));
  KDB_RETURN_IF_ERROR(user.Apply(acl::SplitRules(text)));
  if (built_in && user.enabled() && !user.nopass() && user.hashes().empty()) {
    return absl::InvalidArgumentError(
        "once default is redefined, password-file no longer counts: add >PASSWORD, nopass or off");
  }
  return rpc::UserChanges{rpc::Replacement(now, name, user.Text())};
}

UserCommands::UserCommands(const ClusterOptions& options)
    : options_(options), meta_(options.ForMeta(), Random(SystemSeed())) {}

absl::Status UserCommands::List() {
  KDB_ASSIGN_OR_RETURN(const metapb::UsersReply users, meta_.ListUsers(options_.timeout));
  fmt::print("{}", FormatUsers(users, options_.output));
  return absl::OkStatus();
}

absl::Status UserCommands::Set(const std::string& name, std::string_view rules) {
  return Edit([&](const metapb::UsersReply& now) { return PlanSetUser(now, name, rules); });
}

absl::Status UserCommands::Delete(const std::string& name) {
  return Edit([&name](const metapb::UsersReply& now) -> absl::StatusOr<rpc::UserChanges> {
    const catalog::User* user = rpc::FindUser(now, name);
    if (user != nullptr) return rpc::UserChanges{rpc::Removal(*user)};
    return absl::NotFoundError(fmt::format("the catalog has no user {}", Printable(name)));
  });
}

absl::Status UserCommands::Edit(const rpc::UsersEdit& edit) {
  KDB_RETURN_IF_ERROR(rpc::EditUsers(meta_, edit, options_.timeout).status());
  fmt::print("{}\n", options_.output == Output::kJson ? R"({"ok": true})" : "OK");
  return absl::OkStatus();
}

}  // namespace kdb::ctl
