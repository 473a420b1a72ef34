// The password, and the Secret that tells applications how to connect.
#include "operator/tasks/password.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "operator/resources/names.h"
#include "operator/tasks/objects.h"
#include "operator/tasks/pods.h"
#include "operator/tasks/role/logins.h"
#include "operator/tasks/tasks.h"
#include "pkg/base/password_lines.h"
#include "pkg/base/random.h"

namespace kdb::tasks {
namespace {

struct PasswordMemory {
  // The password in the Secret NAME-connection; nothing: it was not read yet.
  std::optional<std::string> published;
  // The newest password, and the time until which the proxies load it or drop its predecessor.
  std::string next;
  std::chrono::nanoseconds loads_until{0};
};

constexpr size_t kPasswordLength = 24;
// A kubelet updates a mounted Secret as soon as its pod changes, and a proxy then reads the file
// within seconds. The pods change several times, because a kubelet may miss one change.
constexpr std::chrono::seconds kPasswordLoadTime{20};
constexpr int64_t kPasswordReminderMillis = 5000;
constexpr char kPasswordReminder[] = "kdb.eraft.io/password-reminder";

absl::StatusOr<PasswordLines> PasswordLinesOf(const kube::Json& secret, const std::string& key) {
  const kube::Json& data = kube::PartAt(secret, "/data");
  std::string content;
  if (data.is_object() && !absl::Base64Unescape(data.value(key, ""), &content)) {
    return absl::InvalidArgumentError("it is not in base64");
  }
  return ParsePasswordLines(content);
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

std::string WithSecretAdvice(const api::Cluster& cluster, const std::string& what) {
  return fmt::format(
      "{}; restore it, or create it: kubectl -n {} create secret generic {} "
      "--from-literal={}=...",
      what, cluster.ns, cluster.PasswordSecret(), cluster.auth_key);
}

// Returns an empty string if the cluster has published no password. A person may delete the Secret
// to revoke the old password at once.
absl::StatusOr<std::string> PublishedPassword(const Scope& scope) {
  if (scope.memory.Of<PasswordMemory>().published == scope.password) return scope.password;
  const api::Cluster& cluster = scope.cluster;
  const auto secret = scope.api.Get(kube::kSecret, cluster.ns, resources::ConnectionName(cluster));
  if (!secret.ok() && !absl::IsNotFound(secret.status())) return secret.status();
  return secret.ok() && IsOwned(cluster, *secret) ? FirstPassword(*secret, api::kPasswordKey) : "";
}

Outcome PublishConnection(Scope& scope, const std::string& password) {
  const resources::Files& files = scope.memory.certificates.files;
  // KeepCertificates has failed and says why. Applications must not lose their CA meanwhile.
  if (scope.pod_tls.ServesClients() && !files.contains("clients.crt")) return Done();
  const std::string ca = FileOf(files, resources::kClientsCaFile);
  Outcome outcome =
      ApplyAll(scope, {resources::ConnectionSecret(scope.cluster, password, ca,
                                                   OtherTlsHost(scope.cluster, files))});
  // A write that has failed may still have arrived.
  scope.memory.Of<PasswordMemory>().published =
      outcome.done() ? std::optional(password) : std::nullopt;
  return outcome;
}

// Such a proxy started before spec.auth changed, and never gets the new password.
bool ReadsOtherPassword(const api::Cluster& cluster, const kube::Json& pod) {
  for (const kube::Json& volume : kube::PartAt(pod, "/spec/volumes")) {
    if (kube::TextAt(volume, "/name") != "password") continue;
    return !cluster.auth ||
           kube::TextAt(volume, "/secret/secretName") != cluster.PasswordSecret() ||
           kube::At<std::string>(volume, "/secret/items/0/key", api::kPasswordKey) !=
               cluster.auth_key;
  }
  return false;
}

Outcome RemindProxies(Scope& scope) {
  const std::string mark = std::to_string(scope.wall_millis / kPasswordReminderMillis);
  const kube::Json patch{{"metadata", {{"annotations", {{kPasswordReminder, mark}}}}}};
  for (const kube::Object& pod : scope.ProxyPods()) {
    if (kube::AnnotationOf(*pod, kPasswordReminder) == mark) continue;
    const absl::Status status =
        scope.api.Patch(kube::kPod, scope.cluster.ns, kube::NameOf(*pod), patch).status();
    if (!status.ok() && !absl::IsNotFound(status)) return ApiError(status);
  }
  return Deferred("ChangingPassword",
                  "the password is changing, and the old password may still be valid");
}

}  // namespace

std::string NewPassword() {
  constexpr std::string_view kCharacters =
      "abcdefghijkmnopqrstuvwxyzABCDEFGHJKLMNPQRSTUVWXYZ23456789";
  std::string password;
  while (password.size() < kPasswordLength) {
    password += kCharacters[Random(SystemSeed()).Uniform(kCharacters.size())];
  }
  return password;
}

std::string FirstPassword(const kube::Json& secret, const std::string& key) {
  const absl::StatusOr<PasswordLines> lines = PasswordLinesOf(secret, key);
  return lines.ok() ? lines->passwords.front() : "";
}

Outcome KeepPassword(Scope& scope) {
  const api::Cluster& cluster = scope.cluster;
  if (!cluster.auth || cluster.hibernate) return Done();
  const std::string name = cluster.PasswordSecret();
  absl::StatusOr<kube::Json> secret = scope.api.Get(kube::kSecret, cluster.ns, name);
  if (absl::IsNotFound(secret.status())) {
    if (!cluster.auth_secret.empty()) {
      return LateSecret(
          WithSecretAdvice(cluster, "spec.auth.secretName: there is no Secret " + name));
    }
    if (WasInUse(scope, name)) {
      return Fail("SecretMissing",
                  WithSecretAdvice(
                      cluster, fmt::format("the Secret {} with the password was deleted", name)));
    }
    resources::Desired made{kube::kSecret, resources::PasswordSecret(cluster, NewPassword())};
    MarkAsGenerated(cluster, api::kPasswordKey, &made.object);
    secret = scope.api.Create(made.kind, made.object);
    if (!secret.ok()) return Refused(made, secret.status());
  }
  if (!secret.ok()) return ApiError(secret.status());
  const absl::StatusOr<PasswordLines> lines = PasswordLinesOf(*secret, cluster.auth_key);
  if (!lines.ok()) {
    return LateSecret(fmt::format("the Secret {}, key \"{}\": {}", name, cluster.auth_key,
                                  std::string(lines.status().message())));
  }
  scope.password = lines->passwords.front();
  return Done();
}

Outcome ApplyConnection(Scope& scope) {
  if (scope.cluster.hibernate) return Done();  // the password was not read
  const absl::StatusOr<std::string> published = PublishedPassword(scope);
  if (!published.ok()) return ApiError(published.status());
  // Otherwise ChangePassword decides when applications get a new password.
  const bool at_once = published->empty() || scope.ProxyPods().empty();
  return PublishConnection(scope, at_once ? scope.password : *published);
}

// The proxies accept the published password too, so clients are served throughout the wait.
Outcome ChangePassword(Scope& scope) {
  PasswordMemory& memory = scope.memory.Of<PasswordMemory>();
  const bool unpublished = memory.published.value_or(scope.password) != scope.password;
  if (std::exchange(memory.next, scope.password) != scope.password && unpublished) {
    memory.loads_until = scope.now + kPasswordLoadTime;
  }
  if (scope.now < memory.loads_until) return RemindProxies(scope);
  if (!unpublished) return Done();
  for (const kube::Object& pod : scope.ProxyPods()) {
    if (!IsReady(*pod) || !ReadsOtherPassword(scope.cluster, *pod)) continue;
    return Deferred(
        "ChangingPassword",
        fmt::format("the old password stays valid until {} has restarted", kube::NameOf(*pod)));
  }
  if (Outcome outcome = PublishConnection(scope, scope.password); !outcome.done()) return outcome;
  // The proxies drop the old password when they load the published one.
  memory.loads_until = scope.now + kPasswordLoadTime;
  return RemindProxies(scope);
}

}  // namespace kdb::tasks
