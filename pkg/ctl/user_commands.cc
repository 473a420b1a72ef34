#include "pkg/ctl/user_commands.h"

#include <fmt/format.h>

#include <fstream>
#include <iostream>
#include <nlohmann/json.hpp>

#include "pkg/acl/acl_file.h"
#include "pkg/acl/default_user.h"
#include "pkg/acl/differences.h"
#include "pkg/acl/user.h"
#include "pkg/acl/user_totals.h"
#include "pkg/base/invisible.h"
#include "pkg/base/status.h"
#include "pkg/base/text.h"
#include "pkg/ctl/kv_commands.h"
#include "pkg/ctl/printable.h"
#include "pkg/shard/feature_versions.h"

namespace kdb::ctl {
namespace {

std::string RulesToShow(const catalog::User& stored) {
  const absl::StatusOr<acl::User> user = acl::User::Parse(stored.rules(), acl::Source::kStored);
  return user.ok() ? user->PublicText() : "(rules of a newer release)";
}

std::vector<std::string> IdleRulesOf(const catalog::User& stored) {
  const absl::StatusOr<acl::User> user = acl::User::Parse(stored.rules(), acl::Source::kStored);
  return user.ok() ? acl::IdleRules(*user) : std::vector<std::string>();
}

// The limit is far above what the catalog takes, and stops an endless input.
absl::StatusOr<std::string> ReadUsersFile(const std::string& path) {
  constexpr size_t kMaxFileBytes = 8 << 20;
  std::ifstream file;
  if (path != "-") file.open(path, std::ios::binary);
  std::istream& in = path == "-" ? std::cin : file;
  std::string content(kMaxFileBytes, '\0');
  in.read(content.data(), kMaxFileBytes);
  if (in.good()) return absl::InvalidArgumentError("an ACL file must be under 8 MiB");
  if (!in.eof() || in.bad()) {
    return absl::ErrnoToStatus(errno, fmt::format("cannot read {}", Printable(path)));
  }
  content.resize(static_cast<size_t>(in.gcount()));
  return content;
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
    const bool uses_file =
        acl::UsesPasswordFile(user.name(), user.rules(), !user.declared_by().empty());
    if (uses_file) text += "  # the proxies' password-file applies";
    const std::vector<std::string> idle = IdleRulesOf(user);
    if (!idle.empty()) text += Printable(fmt::format("  # no effect: {}", fmt::join(idle, " ")));
    text += "\n";
    nlohmann::json json{{"declared_by", user.declared_by()}};
    if (uses_file) json["password_file"] = true;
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
  const absl::StatusOr<acl::User> user =
      acl::EditUser(name, stored == nullptr ? nullptr : &stored->rules(), acl::SplitRules(text),
                    {.finalized = shard::IsFinalized(now.apply_level())});
  KDB_RETURN_IF_ERROR(NameInvisible(user.status(), text));
  return rpc::UserChanges{rpc::Replacement(now, name, user->Text())};
}

// Every Redis without a password lists an open `default`. Taking it would open this cluster too.
absl::StatusOr<UsersImport> PlanImport(const metapb::UsersReply& now, std::string_view file) {
  KDB_ASSIGN_OR_RETURN(const std::vector<acl::NamedUser> users, acl::ParseAclFile(file));
  if (users.empty()) return absl::InvalidArgumentError("the file has no user");
  UsersImport import;
  for (const auto& [name, user] : users) {
    std::vector<std::string> notes = acl::Differences(user);
    const bool is_default = name == acl::kDefaultUser;
    if (is_default && user.enabled() && user.nopass()) {
      notes = {
          "left as it is, because the file lets it in without a password. To allow that, run: "
          "kdbctl user set default 'reset on nopass RULES'"};
    } else {
      import.changes.push_back(rpc::Replacement(now, name, user.Text()));
      if (is_default && !user.nopass()) {
        notes.emplace_back("the proxies' password-file no longer applies");
      }
    }
    for (const std::string& note : notes) import.notes.push_back(fmt::format("{}: {}", name, note));
  }
  size_t bytes = 0;
  for (const catalog::UserChange& change : import.changes) {
    bytes += change.name().size() + change.rules().size();
  }
  KDB_RETURN_IF_ERROR(acl::CheckUserTotals(import.changes.size(), bytes));
  return import;
}

std::string FormatImport(const UsersImport& import, bool dry_run, Output output) {
  std::string text;
  nlohmann::json names = nlohmann::json::array();
  nlohmann::json notes = nlohmann::json::array();
  for (const catalog::UserChange& change : import.changes) {
    names.push_back(Printable(change.name()));
  }
  for (const std::string& note : import.notes) {
    text += Printable(note) + "\n";
    notes.push_back(Printable(note));
  }
  if (output == Output::kJson) {
    return nlohmann::json{{"dry_run", dry_run}, {"users", names}, {"notes", notes}}.dump() + "\n";
  }
  return text + fmt::format("{} {}\n", dry_run ? "would import" : "imported",
                            Counted(names.size(), "user"));
}

UserCommands::UserCommands(const ClusterOptions& options)
    : options_(options), meta_(options.ForMeta(), Random(SystemSeed())) {}

absl::Status UserCommands::List() {
  KDB_ASSIGN_OR_RETURN(const metapb::UsersReply users, meta_.ListUsers(options_.timeout));
  fmt::print("{}", FormatUsers(users, options_.output));
  return absl::OkStatus();
}

absl::Status UserCommands::Set(const std::string& name, std::string_view rules) {
  std::string stored;
  KDB_RETURN_IF_ERROR(Edit([&](const metapb::UsersReply& now) {
    absl::StatusOr<rpc::UserChanges> changes = PlanSetUser(now, name, rules);
    if (changes.ok()) stored = changes->front().rules();
    return changes;
  }));
  PrintOk();
  KDB_ASSIGN_OR_RETURN(const acl::User user, acl::User::Parse(stored, acl::Source::kStored));
  std::vector<std::string> notes = acl::Differences(user);
  if (user.nopass() && acl::UsesPasswordFile(name, user, /*declared=*/false)) {
    notes.emplace_back(
        "proxies with a password-file still need its password; to override the file, set nopass "
        "again after the upgrade is finalized");
  }
  for (const std::string& note : notes) {
    fmt::print(stderr, "{}\n", Printable(fmt::format("{}: {}", name, note)));
  }
  return absl::OkStatus();
}

absl::Status UserCommands::Import(const std::string& path, bool dry_run) {
  KDB_ASSIGN_OR_RETURN(const std::string file, ReadUsersFile(path));
  // A bad file is refused, and a dry run answered, without meta.
  KDB_ASSIGN_OR_RETURN(const UsersImport planned, PlanImport({}, file));
  auto edit = [&file](const metapb::UsersReply& now) -> absl::StatusOr<rpc::UserChanges> {
    KDB_ASSIGN_OR_RETURN(UsersImport import, PlanImport(now, file));
    return std::move(import.changes);
  };
  if (!dry_run) KDB_RETURN_IF_ERROR(Edit(edit));
  fmt::print("{}", FormatImport(planned, dry_run, options_.output));
  return absl::OkStatus();
}

absl::Status UserCommands::Delete(const std::string& name) {
  bool existed = false;
  KDB_RETURN_IF_ERROR(Edit([&](const metapb::UsersReply& now) {
    existed = rpc::FindUser(now, name) != nullptr;
    return rpc::UserChanges{rpc::Removal(now, name)};
  }));
  if (!existed) {
    return absl::NotFoundError(fmt::format("the catalog has no user {}", Printable(name)));
  }
  PrintOk();
  return absl::OkStatus();
}

absl::Status UserCommands::Edit(const rpc::UsersEdit& edit) {
  std::vector<std::string> names;
  auto noting_names = [&](const metapb::UsersReply& now) -> absl::StatusOr<rpc::UserChanges> {
    KDB_ASSIGN_OR_RETURN(rpc::UserChanges changes, edit(now));
    for (const catalog::UserChange& change : changes) names.push_back(change.name());
    return changes;
  };
  KDB_ASSIGN_OR_RETURN(const metapb::UsersReply users,
                       rpc::EditUsers(meta_, noting_names, options_.timeout));
  return rpc::CheckConfirmed(users, names);
}

void UserCommands::PrintOk() const {
  fmt::print("{}\n", options_.output == Output::kJson ? R"({"ok": true})" : "OK");
}

}  // namespace kdb::ctl
