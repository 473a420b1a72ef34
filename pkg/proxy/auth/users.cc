#include "pkg/proxy/auth/users.h"

#include <utility>

#include "pkg/acl/default_user.h"
#include "pkg/acl/disabled_commands.h"

namespace kdb::proxy {
namespace {

catalog::User BuiltInUser() {
  catalog::User user;
  user.set_name(acl::kDefaultUser);
  user.set_rules(acl::BuiltInDefault().Text());
  return user;
}

}  // namespace

Users::Users(const Passwords& passwords, obs::Logger logger, std::function<void()> on_change,
             std::vector<std::string> disabled)
    : passwords_(passwords),
      logger_(std::move(logger)),
      on_change_(std::move(on_change)),
      disabled_(std::move(disabled)),
      built_in_(NewAccount(BuiltInUser())),
      table_{{acl::kDefaultUser, built_in_}} {}

AccountPtr Users::NewAccount(const catalog::User& stored) const {
  auto account = std::make_shared<Account>();
  account->name = stored.name();
  account->version = stored.version();
  account->created = stored.created();
  absl::StatusOr<acl::User> user = acl::User::Parse(stored.rules(), acl::Source::kStored);
  if (user.ok()) {
    account->defined = *std::move(user);
    user = acl::WithoutCommands(account->defined, disabled_);
  }
  if (user.ok()) {
    account->user = *std::move(user);
    account->uses_file =
        acl::UsesPasswordFile(stored.name(), account->defined, !stored.declared_by().empty());
    if (stored.name() == acl::kDefaultUser) WarnOfDefault(*account);
  } else {
    logger_->error("user {} is disabled on this proxy, which cannot parse the user's rules: {}",
                   stored.name(), std::string(user.status().message()));
  }
  if (!account->user.unrestricted()) {
    account->restrictions =
        std::make_shared<const std::string>(stored.name() + " " + account->user.PermissionsText());
  }
  return account;
}

void Users::WarnOfDefault(const Account& account) const {
  if (!passwords_.required() || !account.user.enabled()) return;
  if (!account.uses_file) {
    logger_->warn(
        "password-file is ignored, because the user default was given {}; to use the file again, "
        "remove that user's declaration, or run kdbctl user delete default",
        account.user.nopass() ? "nopass, which admits anyone" : "passwords of its own");
  } else if (account.user.nopass()) {
    logger_->warn(
        "the user default needs a password of password-file, because its stored nopass may date "
        "from a time without that file; to admit anyone, remove the setting");
  }
}

void Users::Set(const List& users, uint64_t catalog_version) {
  {
    MutexLock set_lock(set_mu_);
    if (catalog_version < catalog_version_) return;
    catalog_version_ = catalog_version;
    Table table;
    for (const catalog::User& stored : users) {
      const AccountPtr known = Find(stored.name());
      const bool same = known != nullptr && known->version == stored.version();
      table.emplace(stored.name(), same ? known : NewAccount(stored));
    }
    table.emplace(acl::kDefaultUser, built_in_);
    MutexLock lock(mu_);
    if (table == table_ && generation() != 0) return;
    table_.swap(table);
    generation_.fetch_add(1, std::memory_order_release);
  }
  on_change_();
}

AccountPtr Users::Find(std::string_view name) const {
  MutexLock lock(mu_);
  const auto found = table_.find(name);
  return found == table_.end() ? nullptr : found->second;
}

std::vector<AccountPtr> Users::All() const {
  std::vector<AccountPtr> all;
  MutexLock lock(mu_);
  for (const auto& [name, account] : table_) all.push_back(account);
  return all;
}

acl::User Users::Definition(const Account& account) const {
  if (account.uses_file) return acl::WithPasswords(account.defined, FileHashes());
  acl::User user = account.defined;
  user.Mark(acl::FileMark::kNone);  // Redis has no such rule
  return user;
}

bool Users::Accepts(const Account& account, std::string_view password) const {
  if (!account.uses_file) return account.user.Accepts(acl::HashPassword(password));
  return account.user.enabled() && (!passwords_.required() || passwords_.Accepts(password));
}

bool Users::HasNoPassword(const Account& account) const {
  return account.uses_file ? !passwords_.required() : account.user.nopass();
}

bool Users::Admit(Login& login) const {
  login.generation = generation();  // first, so that the account is not older
  login.account = Find(acl::kDefaultUser);
  login.early_hash.clear();
  return IsOpen(*login.account);
}

}  // namespace kdb::proxy
