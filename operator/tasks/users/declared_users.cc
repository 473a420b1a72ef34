#include "operator/tasks/users/declared_users.h"

#include <fmt/format.h>

#include <utility>

#include "operator/resources/names.h"
#include "operator/resources/objects.h"
#include "operator/tasks/users/user_secrets.h"
#include "pkg/acl/acl_file.h"
#include "pkg/acl/user.h"
#include "pkg/base/password_lines.h"

namespace kdb::tasks {
namespace {

constexpr char kAclFileKey[] = "users.acl";

Outcome ReadKey(Scope& scope, const std::string& name, const std::string& key,
                std::string* content) {
  const auto secret = scope.api.Get(kube::kSecret, scope.cluster.ns, name);
  if (absl::IsNotFound(secret.status())) return LateSecret("there is no Secret " + name);
  if (!secret.ok()) return ApiError(secret.status());
  const resources::Files files = resources::FilesOf(*secret);
  if (!files.contains(key)) {
    return LateSecret(fmt::format("the Secret {} has no key \"{}\"", name, key));
  }
  *content = files.at(key);
  return Done();
}

Outcome InvalidUser(const std::string& where, const absl::Status& error) {
  return Fail("UsersInvalid", fmt::format("{}: {}", where, std::string(error.message())));
}

Outcome ReadAclFile(Scope& scope, Declaration* declaration) {
  const std::string& secret = scope.cluster.users_secret;
  std::string content;
  if (Outcome outcome = ReadKey(scope, secret, kAclFileKey, &content); !outcome.done()) {
    return outcome;
  }
  const auto users = acl::ParseAclFile(content);
  if (!users.ok()) return InvalidUser("the Secret " + secret, users.status());
  for (const acl::NamedUser& named : *users) declaration->rules[named.name] = named.user.Text();
  return Done();
}

// A password may have spaces, so it becomes a rule as its hash.
Outcome AddPasswords(Scope& scope, const std::string& secret, Declaration* declaration,
                     acl::User* user) {
  std::string content;
  if (Outcome outcome = ReadKey(scope, secret, api::kPasswordKey, &content); !outcome.done()) {
    return outcome;
  }
  const absl::StatusOr<PasswordLines> lines = ParsePasswordLines(content);
  if (!lines.ok()) {
    return LateSecret(
        fmt::format("the Secret {}: {}", secret, std::string(lines.status().message())));
  }
  if (!lines->ignored.empty()) {
    declaration->ignored = fmt::format("in the Secret {}, {}", secret, lines->ignored);
  }
  std::vector<std::string> rules;
  rules.reserve(lines->passwords.size());
  for (const std::string& password : lines->passwords) {
    rules.push_back("#" + acl::HashPassword(password));
  }
  const absl::Status status =
      user->Apply(std::vector<std::string_view>(rules.begin(), rules.end()));
  return status.ok() ? Done() : InvalidUser("the Secret " + secret, status);
}

// The Secret comes first, so the cluster never has a password that nobody can read.
Outcome AddGeneratedPassword(Scope& scope, const std::string& name, Declaration* declaration,
                             acl::User* user) {
  std::string password;
  Outcome outcome = KeepUserSecret(scope, *declaration->object, name, &password);
  if (!outcome.done()) return outcome;
  declaration->secret = resources::UserSecretName(scope.cluster, *declaration->object);
  const std::string rule = "#" + acl::HashPassword(password);
  const absl::Status status = user->Apply(std::vector<std::string_view>{rule});
  return status.ok() ? Done() : InvalidUser("the Secret " + declaration->secret, status);
}

Outcome ReadUserObject(Scope& scope, Declaration* declaration) {
  const kube::Json& object = *declaration->object;
  const auto name = kube::At<std::string>(object, "/spec/username", kube::NameOf(object));
  if (absl::Status status = acl::CheckUserName(name); !status.ok()) {
    return InvalidUser("spec.username", status);
  }
  // The first call counts the rules as the user wrote them.
  const std::string rules = kube::TextAt(object, "/spec/rules");
  absl::StatusOr<acl::User> user = acl::User::Parse(rules);
  if (user.ok()) user = acl::User::Parse("on " + rules);
  if (!user.ok()) return InvalidUser("spec.rules", user.status());
  const std::string secret = kube::TextAt(object, "/spec/passwordSecretName");
  if (!secret.empty()) {
    Outcome outcome = AddPasswords(scope, secret, declaration, &*user);
    if (!outcome.done()) return outcome;
  }
  const bool has_login = user->nopass() || !user->hashes().empty();
  Outcome outcome = has_login ? DropUserSecret(scope, object)
                              : AddGeneratedPassword(scope, name, declaration, &*user);
  if (!outcome.done()) return outcome;
  declaration->rules[name] = user->Text();
  return Done();
}

}  // namespace

std::vector<Declaration> ReadDeclarations(Scope& scope, const std::vector<kube::Object>& objects) {
  std::vector<Declaration> declarations;
  if (!scope.cluster.users_secret.empty()) {
    Declaration& file = declarations.emplace_back(Declaration{"auth.usersSecretName", nullptr});
    file.outcome = ReadAclFile(scope, &file);
  }
  for (const kube::Object& object : objects) {
    Declaration& one =
        declarations.emplace_back(Declaration{"KDBUser " + kube::NameOf(*object), object});
    one.outcome = ReadUserObject(scope, &one);
  }
  return declarations;
}

}  // namespace kdb::tasks
