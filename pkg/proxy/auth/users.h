// The users that this proxy knows: those of the newest catalog, and "default".
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/acl/user.h"
#include "pkg/base/mutex.h"
#include "pkg/obs/log.h"
#include "pkg/proxy/auth/password_file.h"
#include "proto/catalog.pb.h"

namespace kdb::proxy {

// One version of a user.
struct Account {
  std::string name;
  acl::User user;        // without the commands that this proxy disables
  acl::User defined;     // as ACL LIST shows it
  uint64_t version = 0;  // these two are as in catalog::User
  uint64_t created = 0;
  // wire::Op::user for its scripts. Null: the user has all rights, and nothing needs a check.
  std::shared_ptr<const std::string> restrictions;
  bool uses_file = false;  // the password file has its passwords, whatever `user` says

  // It is "default", which nobody has redefined.
  bool built_in() const { return created == 0; }
};
// Connections on all threads share it.
using AccountPtr = std::shared_ptr<const Account>;

// Who a connection is.
struct Login {
  AccountPtr account;
  uint64_t generation = 0;  // of the users that `account` was last compared with
  std::string early_hash;   // of a password that was accepted before the users were known

  std::string_view name() const {
    return account == nullptr ? std::string_view(acl::kDefaultUser) : account->name;
  }
};

// Thread-safe.
class Users {
 public:
  using List = google::protobuf::RepeatedPtrField<catalog::User>;

  // `passwords` outlives it. `on_change` is called after each change, on the thread that made it.
  // No user may run the `disabled` commands, which come from acl::ParseDisabledCommands.
  Users(const Passwords& passwords, obs::Logger logger, std::function<void()> on_change,
        std::vector<std::string> disabled = {});

  // Takes the users of a catalog, unless it has those of a newer one.
  void Set(const List& users, uint64_t catalog_version);
  // It grows with each change. 0: no catalog has said yet who the users are.
  uint64_t generation() const { return generation_.load(std::memory_order_acquire); }

  // Null: there is no such user.
  AccountPtr Find(std::string_view name) const;
  // By name.
  std::vector<AccountPtr> All() const;
  // The user with its passwords, also if they are in the password file.
  acl::User Definition(const Account& account) const;
  // Returns the hashes of the password file's passwords. Empty: this proxy has no file.
  std::vector<std::string> FileHashes() const { return passwords_.Hashes(); }

  bool Accepts(const Account& account, std::string_view password) const;
  bool HasNoPassword(const Account& account) const;
  // Whether a client is this user without AUTH.
  bool IsOpen(const Account& account) const {
    return account.user.enabled() && HasNoPassword(account);
  }
  // Makes `login` that of a new connection. Returns whether it is authenticated.
  bool Admit(Login& login) const;

 private:
  using Table = std::map<std::string, AccountPtr, std::less<>>;

  AccountPtr NewAccount(const catalog::User& stored) const;
  // Logs it if a redefined "default" and this proxy's password file disagree.
  void WarnOfDefault(const Account& account) const;

  const Passwords& passwords_;
  const obs::Logger logger_;
  const std::function<void()> on_change_;
  const std::vector<std::string> disabled_;
  const AccountPtr built_in_;
  std::atomic<uint64_t> generation_ = 0;

  Mutex set_mu_;  // Set holds it while it parses, so that Find does not wait
  uint64_t catalog_version_ ABSL_GUARDED_BY(set_mu_) = 0;

  mutable Mutex mu_;
  Table table_ ABSL_GUARDED_BY(mu_);
};

}  // namespace kdb::proxy
