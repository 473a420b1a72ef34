#include "operator/tasks/objects.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <functional>
#include <string>

#include "operator/resources/names.h"
#include "operator/resources/quantity.h"
#include "operator/tasks/tasks.h"
#include "pkg/base/random.h"
#include "pkg/base/status.h"

namespace kdb::tasks {
namespace {

using kube::Json;

constexpr size_t kPasswordLength = 24;

// The operating system's randomness for every character.
std::string NewPassword() {
  constexpr std::string_view kCharacters =
      "abcdefghijkmnopqrstuvwxyzABCDEFGHJKLMNPQRSTUVWXYZ23456789";
  std::string password;
  while (password.size() < kPasswordLength) {
    password += kCharacters[Random(SystemSeed()).Uniform(kCharacters.size())];
  }
  return password;
}

std::string MemoryKey(const kube::Kind& kind, const std::string& name) {
  return fmt::format("{}/{}", kind.plural, name);
}

// The generation counts changes of what is wanted, not of the status; not all objects have one.
uint64_t VersionOf(const Json& object) {
  const auto generation = kube::At<uint64_t>(object, "/metadata/generation", 0);
  if (generation != 0) return generation;
  return std::strtoull(kube::TextAt(object, "/metadata/resourceVersion").c_str(), nullptr, 10);
}

// What the store has may be older than what was applied last, never newer unless somebody else
// changed it.
bool IsUnchanged(const Scope& scope, const resources::Desired& desired, const std::string& key,
                 uint64_t hash) {
  const kube::Object present =
      scope.store.Get(desired.kind, scope.cluster.ns, kube::NameOf(desired.object));
  const auto applied = scope.memory.applied.find(key);
  return present != nullptr && applied != scope.memory.applied.end() &&
         applied->second.hash == hash && VersionOf(*present) <= applied->second.version;
}

// A StatefulSet's claim templates cannot change: GrowVolumes takes care of sizes.
void KeepClaimTemplates(const Scope& scope, resources::Desired* desired) {
  if (!(desired->kind == kube::kStatefulSet)) return;
  const kube::Object present =
      scope.store.Get(desired->kind, scope.cluster.ns, kube::NameOf(desired->object));
  constexpr char kSize[] = "/spec/volumeClaimTemplates/0/spec/resources/requests/storage";
  if (present == nullptr || kube::TextAt(*present, kSize).empty()) return;
  desired->object[Json::json_pointer(kSize)] = kube::TextAt(*present, kSize);
}

Outcome Refused(const resources::Desired& desired, const absl::Status& error) {
  const std::string message = fmt::format(
      "{} {}: {}", desired.kind.name, kube::NameOf(desired.object), std::string(error.message()));
  if (absl::IsInvalidArgument(error)) return Fail("ObjectRefused", message);
  if (absl::IsPermissionDenied(error)) {
    return Fail(message.find("quota") != message.npos ? "QuotaExceeded" : "ObjectRefused", message);
  }
  return Retry("Creating", error);
}

Outcome ApplyOne(Scope& scope, resources::Desired desired) {
  KeepClaimTemplates(scope, &desired);
  const std::string key = MemoryKey(desired.kind, kube::NameOf(desired.object));
  const uint64_t hash = std::hash<std::string>()(desired.object.dump());
  if (IsUnchanged(scope, desired, key, hash)) return Done();
  absl::StatusOr<Json> applied = scope.api.Apply(desired.kind, desired.object);
  if (!applied.ok()) return Refused(desired, applied.status());
  scope.memory.applied[key] = {hash, VersionOf(*applied)};
  return Done();
}

// It must have the key that proxies read.
Outcome CheckUsersSecret(Scope& scope) {
  const std::string& name = scope.cluster.auth_secret;
  absl::StatusOr<Json> secret = scope.api.Get(kube::kSecret, scope.cluster.ns, name);
  if (!secret.ok() && !absl::IsNotFound(secret.status())) return Retry("Creating", secret.status());
  if (secret.ok() && secret->contains(Json::json_pointer("/data/password"))) return Done();
  return Fail(
      "SecretMissing",
      fmt::format("spec.auth.secretName: {}; create it, for example by: kubectl -n {} create "
                  "secret generic {} --from-literal=password=...",
                  secret.ok() ? fmt::format("Secret {} has no key \"password\"", name)
                              : fmt::format("there is no Secret {}", name),
                  scope.cluster.ns, name));
}

Outcome EnsurePassword(Scope& scope) {
  const api::Cluster& cluster = scope.cluster;
  if (!cluster.auth) return Done();
  if (!cluster.auth_secret.empty()) return CheckUsersSecret(scope);
  const std::string key = MemoryKey(kube::kSecret, cluster.PasswordSecret());
  if (scope.store.Get(kube::kSecret, cluster.ns, cluster.PasswordSecret()) != nullptr ||
      scope.memory.applied.contains(key)) {
    return Done();
  }
  absl::Status status =
      scope.api.Create(kube::kSecret, resources::PasswordSecret(cluster, NewPassword())).status();
  if (!status.ok() && !absl::IsAlreadyExists(status)) return Retry("Creating", status);
  scope.memory.applied[key] = {};
  return Done();
}

Outcome GrowVolume(Scope& scope, const Json& claim) {
  const api::Cluster& cluster = scope.cluster;
  const std::string& wanted =
      (GroupOfObject(claim) == 0 ? cluster.meta : cluster.shard).storage_size;
  const auto size =
      resources::ParseQuantity(kube::TextAt(claim, "/spec/resources/requests/storage"));
  if (!size.has_value() || size >= resources::ParseQuantity(wanted)) return Done();
  // Kubernetes resizes a claim only once it is bound.
  if (kube::TextAt(claim, "/status/phase") == "Pending") return Done();
  const Json patch{{"spec", {{"resources", {{"requests", {{"storage", wanted}}}}}}}};
  absl::Status status =
      scope.api.Patch(kube::kVolumeClaim, cluster.ns, kube::NameOf(claim), patch).status();
  if (status.ok()) return Done();
  return Fail("VolumeNotGrown", fmt::format("volume {} cannot grow to {}: {}", kube::NameOf(claim),
                                            wanted, std::string(status.message())));
}

}  // namespace

Outcome ApplyAll(Scope& scope, std::vector<resources::Desired> objects) {
  for (resources::Desired& desired : objects) {
    if (Outcome outcome = ApplyOne(scope, std::move(desired)); !outcome.done()) return outcome;
  }
  return Done();
}

absl::Status DeleteObject(Scope& scope, const kube::Kind& kind, const Json& object) {
  if (!kube::TextAt(object, "/metadata/deletionTimestamp").empty()) return absl::OkStatus();
  const std::string name = kube::NameOf(object);
  scope.memory.applied.erase(MemoryKey(kind, name));
  absl::Status status =
      scope.api.Delete(kind, scope.cluster.ns, name, kube::TextAt(object, "/metadata/uid"));
  return absl::IsNotFound(status) || absl::IsAborted(status) ? absl::OkStatus() : status;
}

kube::Object Observed(const Scope& scope, const kube::Kind& kind, const std::string& name) {
  kube::Object object = scope.store.Get(kind, scope.cluster.ns, name);
  if (object == nullptr) return nullptr;
  uint64_t newest = VersionOf(*object);
  const auto applied = scope.memory.applied.find(MemoryKey(kind, name));
  if (applied != scope.memory.applied.end()) newest = std::max(newest, applied->second.version);
  return kube::At<uint64_t>(*object, "/status/observedGeneration", 0) == newest ? object : nullptr;
}

// A pod must not restart for new settings before they are in its ConfigMap.
Outcome ApplyServers(Scope& scope) {
  Outcome worst = ApplyAll(scope, resources::SettingsObjects(scope.cluster));
  if (!worst.done()) return worst;
  worst = ApplyAll(scope, resources::ServerObjects(scope.cluster, 0));
  for (uint64_t gid : scope.roster.core) {
    KeepWorse(ApplyAll(scope, resources::ServerObjects(scope.cluster, gid)), &worst);
  }
  return worst;
}

Outcome ApplyProxies(Scope& scope) {
  if (Outcome outcome = EnsurePassword(scope); !outcome.done()) return outcome;
  return ApplyAll(scope, resources::ProxyObjects(scope.cluster));
}

Outcome GrowVolumes(Scope& scope) {
  Gids gids = scope.roster.core;
  gids.insert(0);
  Outcome worst;
  for (const kube::Object& claim : scope.ObjectsOf(kube::kVolumeClaim, gids)) {
    KeepWorse(GrowVolume(scope, *claim), &worst);
  }
  return worst;
}

}  // namespace kdb::tasks
