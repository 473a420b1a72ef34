// All objects of a cluster, as pure functions of its spec.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "operator/api/cluster.h"
#include "operator/resources/tls.h"

namespace kdb::resources {

// The annotation of a claim that has the class which the spec named when the claim was made.
inline constexpr char kClassAnnotation[] = "kdb.eraft.io/class";

// The annotation of a PVC that has the UserAnnotationsText with which it was created or updated.
inline constexpr char kUserAnnotations[] = "kdb.eraft.io/annotations";
// Returns storage.annotations as JSON, or an empty string if there are none.
std::string UserAnnotationsText(const api::Servers& servers);

struct Storage {
  std::string class_name;
  std::string size;
};

struct Desired {
  kube::Kind kind;
  kube::Json object;
};

// An object with the fields of `content`, which Kubernetes deletes with the cluster.
Desired Owned(const kube::Kind& kind, const api::Cluster& cluster, const std::string& name,
              kube::Json labels, const kube::Json& content);
// An empty object that outlives the cluster.
kube::Json Kept(const kube::Kind& kind, const api::Cluster& cluster, const std::string& name,
                kube::Json labels);

// These follow the spec and are deleted with the cluster. Each list is in the order of creation.
// No object depends on the number of shard groups, so scaling restarts no pod.
// With `storage`, new claims get that instead of the spec's.
std::vector<Desired> ServerObjects(const api::Cluster& cluster, uint64_t gid, int pods,
                                   const std::optional<Storage>& storage = {});
// Gives all kv servers one name. It is one of the ProxyObjects.
Desired ShardsService(const api::Cluster& cluster);
std::vector<Desired> ProxyObjects(const api::Cluster& cluster);
// Admits only the cluster's own pods and the operator to meta and the shard groups.
Desired NetworkPolicy(const api::Cluster& cluster);
// Admits only the peers of `clientsFrom` to the client ports of the proxies.
Desired ClientPolicy(const api::Cluster& cluster);
// Tells applications how to connect. An empty password: they need none. `ca` may be empty.
// Addresses with TLS have `tls_host`, or the Service if that is empty.
Desired ConnectionSecret(const api::Cluster& cluster, const std::string& password,
                         const std::string& ca = "", const std::string& tls_host = "");
// The annotation of a UserSecret that has the name of its KDBUser.
inline constexpr char kUserOfSecret[] = "kdb.eraft.io/user";
// The same for a KDBUser, which owns the Secret.
Desired UserSecret(const api::Cluster& cluster, const kube::Json& user, const std::string& username,
                   const std::string& password, const std::string& ca, const std::string& tls_host);
Desired CertificatesSecret(const api::Cluster& cluster, const Files& files);

// What a cluster has unless its spec says otherwise.
struct Defaults {
  bool network_policy = false;
  bool cluster_tls = false;
  bool client_tls = false;
};

// These are kept with the volumes.
kube::Json PasswordSecret(const api::Cluster& cluster, const std::string& password);
kube::Json AuthoritySecret(const api::Cluster& cluster, const Files& files);
kube::Json Identity(const api::Cluster& cluster, const std::string& cluster_id,
                    const Defaults& defaults, const kube::Json& restored = {});
// Returns the `restored` of an identity. Older operators recorded only its source.
kube::Json RestoredIn(const kube::Json& identity);
Desired CrossGroupRecord(const api::Cluster& cluster, const std::string& cluster_id,
                         const std::set<std::string>& commands);
Defaults DefaultsOf(const kube::Json& identity);
// Returns no files for a null Secret.
Files FilesOf(const kube::Json& secret);
// The labels and annotations for an existing claim, password or identity.
Desired KeptMetadata(const api::Cluster& cluster, const kube::Kind& kind, const kube::Json& object);

}  // namespace kdb::resources
