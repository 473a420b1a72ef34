// Everything that exists in a simulation, but for the operator. All objects are in one namespace.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "operator/kube/fake_api_test.h"
#include "operator/simulation/servers.h"
#include "pkg/base/clock.h"
#include "pkg/base/random.h"

namespace kdb::simulation {

using kube::Json;

inline constexpr char kNamespace[] = "shop";
inline constexpr char kName[] = "my";
inline constexpr char kGoodImage[] = "eraftkdb/eraftkdb:latest";
inline constexpr char kMissingImage[] = "eraftkdb/missing:latest";
// The simulation has no TLS.
inline constexpr char kWithoutTls[] = R"({"cluster": false, "clients": "Disabled"})";
inline constexpr char kMissingSecret[] = "typo";
inline constexpr char kLateSecret[] = "external";
inline constexpr char kBadSetting[] = "block-cache";  // a server exits if it has this setting

inline constexpr char kLocalClass[] = "local";      // its volumes belong to a node, and cannot grow
inline constexpr char kManualClass[] = "manual";    // the same, but a person creates the volumes
inline constexpr char kZonalClass[] = "zonal";      // its volumes belong to a zone
inline constexpr char kNetworkClass[] = "network";  // its volumes reach all nodes

inline constexpr char kHostKey[] = "kubernetes.io/hostname";
inline constexpr char kZoneKey[] = "topology.kubernetes.io/zone";
inline constexpr char kPoolKey[] = "pool";
inline constexpr int kRoomyNode = 64'000;  // millicores

// The operator's watches of these kinds can be late.
inline constexpr kube::Kind kLateKinds[] = {kube::kCluster,    kube::kConfigMap, kube::kJob,
                                            kube::kNode,       kube::kPod,       kube::kStatefulSet,
                                            kube::kVolumeClaim};

enum class Actor { kKubernetes, kDisturbance, kOperator, kPerson };

struct World final : Clock {
  Duration Monotonic() const override { return now; }
  int64_t WallMillis() const override;
  std::string Timestamp() const { return Timestamp(now); }
  static std::string Timestamp(Duration time);

  // Null if there is none.
  const Json* Find(const kube::Kind& kind, const std::string& name) const;
  // They stay valid until they are deleted.
  std::vector<const Json*> All(const kube::Kind& kind) const;
  const Json& Cluster() const;  // null while it is uninstalled

  // The API server must accept these.
  void Create(const kube::Kind& kind, Json object);
  void Patch(const kube::Kind& kind, const std::string& name, const Json& patch);
  // The object may be gone.
  void Delete(const kube::Kind& kind, const std::string& name, const kube::Deletion& how = {});
  // Fails if a rule of the CRD refuses it.
  absl::Status PatchSpec(const Json& patch);

  // The object that AddNode would create.
  Json NextNode(const std::string& zone) const;
  // Returns the node's name. By default, the zones take turns.
  std::string AddNode(const std::optional<std::string>& zone = std::nullopt);
  void SetCapacity(const std::string& node, int millicores);
  void SetCordon(const std::string& node, bool cordoned);
  void SetNodeReady(const std::string& node, bool ready);
  bool IsUp(const std::string& node) const;

  void After(Duration delay, std::function<void()> event);
  // Another controller writes a password to kLateSecret after this time.
  void DeliverSecret(Duration delay);

  void Note(const std::string& line);
  // The seed fails with its first violation.
  void Violate(const std::string& what);

  Duration now{0};
  kube::FakeApi api;
  Servers servers;
  Actor actor = Actor::kKubernetes;  // of the calls that are made now

  std::string default_class = kLocalClass;
  std::vector<std::string> zones{""};  // an empty name: the nodes have no zone label
  std::string pool;                    // the label kPoolKey of new nodes; empty: they have none
  int node_millicores = kRoomyNode;    // of new nodes
  std::optional<std::chrono::seconds> autoscaler_delay;  // nothing: there is no autoscaler
  std::chrono::seconds dns_delay{0};                     // until the name of a new server resolves
  std::optional<Random> chance;  // nothing: the scheduler takes pods and nodes by name
  bool watches_lag = false;      // at random, which needs `chance`

  std::multimap<Duration, std::function<void()>> events;  // by the time at which they are due
  std::vector<Json> revisions;                            // the specs that PatchSpec has replaced
  size_t nodes_made = 0;
  size_t volumes_made = 0;
  Duration disturbed_at{0};  // the last change of an object by a disturbance, an event or a person
  std::set<kube::Kind> frozen_watches;
  std::set<kube::Kind> stale_kinds;      // the operator's present pass lacks changes of these
  std::set<std::string> policies;        // admission.h has their names
  std::map<kube::Kind, int64_t> quotas;  // the most objects of a kind
  std::optional<int> quota_millicores;   // for the requests of all pods
  bool quota_is_full = false;            // no pod can be created, even in place of another
  std::set<std::string> exhausted_classes;
  std::set<std::string> down_zones;
  std::set<std::string> hanging_pods;     // by uid; their containers never start or go on
  std::set<std::string> destroyed_nodes;  // these never return
  std::set<std::string> full_nodes;       // they have no room for a pod, and do not show that
  std::set<std::string> unseen_claims;    // the operator has not heard of their deletion
  // An accepted rescue must keep each group's writes from before this time.
  std::map<uint64_t, int64_t> promised_ms;

  std::vector<std::string> trace;
  std::string violation;
};

}  // namespace kdb::simulation
