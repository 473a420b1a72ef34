#include "operator/tasks/role/logins.h"

#include <fmt/format.h>

#include <vector>

#include "absl/strings/escaping.h"
#include "operator/resources/names.h"
#include "operator/tasks/tasks.h"
#include "pkg/acl/user.h"
#include "pkg/base/crc32c.h"
#include "pkg/base/status.h"

namespace kdb::tasks {
namespace {

constexpr char kGeneratedKey[] = "generated-for-standby";

enum class SecretOrigin { kMissing, kGenerated, kCopied };

std::string MarkOfValue(const kube::Json& secret, const std::string& key) {
  const std::string value = kube::PartAt(secret, "/data").value(key, "");
  return absl::Base64Escape(fmt::format("{:08x}", Crc32c(value)));
}

absl::StatusOr<SecretOrigin> OriginOfSecret(const Scope& scope, const std::string& name,
                                            const std::string& key) {
  const absl::StatusOr<kube::Json> secret = scope.api.Get(kube::kSecret, scope.cluster.ns, name);
  if (absl::IsNotFound(secret.status())) return SecretOrigin::kMissing;
  KDB_RETURN_IF_ERROR(secret.status());
  const kube::Json& data = kube::PartAt(*secret, "/data");
  const bool marked =
      data.contains(kGeneratedKey) && data[kGeneratedKey] == MarkOfValue(*secret, key);
  return marked ? SecretOrigin::kGenerated : SecretOrigin::kCopied;
}

absl::Status WarnOfPassword(const Scope& scope, std::vector<std::string>* warnings) {
  const api::Cluster& cluster = scope.cluster;
  const std::string name = cluster.PasswordSecret();
  KDB_ASSIGN_OR_RETURN(const SecretOrigin origin, OriginOfSecret(scope, name, cluster.auth_key));
  if (cluster.auth && origin == SecretOrigin::kGenerated) {
    warnings->push_back(fmt::format(
        "the password in the Secret {} was generated here: copy the primary's Secret, or set "
        "spec.auth as the primary has it",
        name));
  } else if (!cluster.auth && origin == SecretOrigin::kCopied) {
    warnings->push_back(fmt::format(
        "spec.auth.disabled is true, although the Secret {} has the primary's password", name));
  }
  return absl::OkStatus();
}

absl::Status WarnOfAuthority(const Scope& scope, std::vector<std::string>* warnings) {
  const api::Cluster& cluster = scope.cluster;
  if (!scope.pod_tls.ServesClients() || !cluster.tls.clients_secret.empty()) {
    return absl::OkStatus();
  }
  const std::string name = resources::AuthorityName(cluster);
  KDB_ASSIGN_OR_RETURN(const SecretOrigin origin,
                       OriginOfSecret(scope, name, tls::kCertificateFile));
  if (origin == SecretOrigin::kGenerated) {
    warnings->push_back(fmt::format(
        "the clients' CA in the Secret {} was generated here: copy the primary's Secret, or set "
        "spec.tls.clientsSecretName",
        name));
  } else if (scope.memory.certificates.rotation == kWaitingForClients) {
    warnings->emplace_back(
        "the proxies' certificate is still from the previous CA: set spec.tls.clientOverlap to 0s");
  }
  return absl::OkStatus();
}

void WarnOfUsers(const Scope& scope, std::vector<std::string>* warnings) {
  for (const kube::Object& object : scope.ObjectsNamingCluster(kube::kUser)) {
    const auto user = acl::User::Parse(kube::TextAt(*object, "/spec/rules"));
    const std::string name = resources::UserSecretName(scope.cluster, *object);
    if (!user.ok() || user->nopass() || !user->hashes().empty() ||
        !kube::TextAt(*object, "/spec/passwordSecretName").empty() ||
        scope.store.Get(kube::kSecret, scope.cluster.ns, name) != nullptr) {
      continue;
    }
    warnings->push_back(
        fmt::format("the KDBUser {} would get a new password: copy the primary's Secret {}",
                    kube::NameOf(*object), name));
  }
}

}  // namespace

void MarkAsGenerated(const api::Cluster& cluster, const std::string& key, kube::Json* secret) {
  if (cluster.stands_by) (*secret)["data"][kGeneratedKey] = MarkOfValue(*secret, key);
}

absl::Status AcceptGeneratedLogins(Scope& scope) {
  const api::Cluster& cluster = scope.cluster;
  kube::Json patch;
  patch["data"][kGeneratedKey] = nullptr;
  for (const std::string& name : {cluster.name + "-auth", resources::AuthorityName(cluster)}) {
    if (scope.store.Get(kube::kSecret, cluster.ns, name) == nullptr) continue;
    absl::Status status = scope.api.Patch(kube::kSecret, cluster.ns, name, patch).status();
    if (!status.ok() && !absl::IsNotFound(status)) return status;
  }
  return absl::OkStatus();
}

Outcome CompareLogins(Scope& scope) {
  if (!scope.stands_by || scope.cluster.deleting) return Done();
  std::vector<std::string> warnings;
  absl::Status status = WarnOfPassword(scope, &warnings);
  status.Update(WarnOfAuthority(scope, &warnings));
  if (!status.ok()) return ApiError(status);
  WarnOfUsers(scope, &warnings);
  scope.login_warnings = warnings;
  return Done();
}

}  // namespace kdb::tasks
