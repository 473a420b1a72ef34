// The password, and the Secret that tells applications how to connect.
#include <fmt/format.h>

#include <algorithm>
#include <string>

#include "absl/strings/escaping.h"
#include "operator/resources/names.h"
#include "operator/tasks/objects.h"
#include "operator/tasks/tasks.h"
#include "pkg/base/random.h"
#include "pkg/base/text.h"

namespace kdb::tasks {
namespace {

constexpr size_t kPasswordLength = 24;

// Takes every character from the operating system's randomness.
std::string NewPassword() {
  constexpr std::string_view kCharacters =
      "abcdefghijkmnopqrstuvwxyzABCDEFGHJKLMNPQRSTUVWXYZ23456789";
  std::string password;
  while (password.size() < kPasswordLength) {
    password += kCharacters[Random(SystemSeed()).Uniform(kCharacters.size())];
  }
  return password;
}

// Clients may know the password of this Secret, so a new one would lock them out.
bool WasInUse(const Scope& scope, const std::string& secret) {
  const api::Cluster& cluster = scope.cluster;
  if (kube::TextAt(cluster.status, "/passwordSecret") == secret) return true;
  const kube::Object proxies =
      scope.store.Get(kube::kDeployment, cluster.ns, resources::ProxyName(cluster));
  if (proxies == nullptr || !IsOwned(cluster, *proxies)) return false;
  const kube::Json& volumes = kube::PartAt(*proxies, "/spec/template/spec/volumes");
  return std::any_of(volumes.begin(), volumes.end(), [&](const kube::Json& volume) {
    return kube::TextAt(volume, "/secret/secretName") == secret;
  });
}

// Proxies accept every line that is not blank. Applications get the first.
std::string FirstPassword(const kube::Json& secret, const std::string& key) {
  const kube::Json& data = kube::PartAt(secret, "/data");
  std::string content;
  if (!data.is_object() || !absl::Base64Unescape(data.value(key, ""), &content)) return {};
  for (std::string_view line : LinesOf(TextOf(content).value_or(""))) {
    if (!Trim(line).empty()) return std::string(line);
  }
  return {};
}

Outcome SecretMissing(const api::Cluster& cluster, const std::string& what) {
  return Fail("SecretMissing",
              fmt::format("{}; restore it, or create it: kubectl -n {} create secret generic {} "
                          "--from-literal={}=...",
                          what, cluster.ns, cluster.PasswordSecret(), cluster.auth_key));
}

}  // namespace

Outcome KeepPassword(Scope& scope) {
  const api::Cluster& cluster = scope.cluster;
  if (!cluster.auth || cluster.hibernate) return Done();
  const std::string name = cluster.PasswordSecret();
  absl::StatusOr<kube::Json> secret = scope.api.Get(kube::kSecret, cluster.ns, name);
  if (absl::IsNotFound(secret.status())) {
    if (!cluster.auth_secret.empty()) {
      return SecretMissing(cluster, "spec.auth.secretName: there is no Secret " + name);
    }
    if (WasInUse(scope, name)) {
      return SecretMissing(cluster,
                           fmt::format("the Secret {} with the password was deleted", name));
    }
    const resources::Desired made{kube::kSecret, resources::PasswordSecret(cluster, NewPassword())};
    secret = scope.api.Create(made.kind, made.object);
    if (!secret.ok()) return Refused(made, secret.status());
  }
  if (!secret.ok()) return ApiError(secret.status());
  scope.password = FirstPassword(*secret, cluster.auth_key);
  if (!scope.password.empty()) return Done();
  return Fail("SecretMissing",
              fmt::format("the Secret {} has no password in UTF-8 under the key \"{}\"", name,
                          cluster.auth_key));
}

Outcome ApplyConnection(Scope& scope) {
  if (scope.cluster.hibernate) return Done();  // the password was not read
  const resources::Files& files = scope.memory.certificates.files;
  // KeepCertificates has failed and says why. Applications must not lose their CA meanwhile.
  if (scope.pod_tls.ServesClients() && !files.contains("clients.crt")) return Done();
  const std::string ca = FileOf(files, resources::kClientsCaFile);
  return ApplyAll(scope, {resources::ConnectionSecret(scope.cluster, scope.password, ca,
                                                      OtherTlsHost(scope.cluster, files))});
}

}  // namespace kdb::tasks
