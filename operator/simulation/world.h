// Everything that exists in a simulation, but for the operator. All objects are in one namespace.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "operator/kube/fake_api_test.h"
#include "operator/simulation/servers.h"
#include "pkg/base/clock.h"

namespace kdb::simulation {

using kube::Json;

inline constexpr char kNamespace[] = "shop";
inline constexpr char kName[] = "my";
inline constexpr char kGoodImage[] = "eraftkdb/eraftkdb:0.1.0";  // it has no TLS
inline constexpr char kMissingImage[] = "eraftkdb/missing:0.1.0";
inline constexpr char kMissingSecret[] = "typo";
// Volumes of the first class belong to a node, and cannot grow. The others can, and fit all nodes.
inline constexpr char kLocalClass[] = "local";
inline constexpr char kNetworkClass[] = "network";

enum class Actor { kKubernetes, kDisturbance, kOperator, kPerson };

struct World final : Clock {
  Duration Monotonic() const override { return now; }
  int64_t WallMillis() const override { return 1'800'000'000'000 + now.count() / 1'000'000; }
  std::string Timestamp() const;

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

  void AddNode();
  void SetNodeReady(const std::string& node, bool ready);
  bool IsUp(const std::string& node) const;

  void Note(const std::string& line);
  // The seed fails with its first violation.
  void Violate(const std::string& what);

  Duration now{0};
  kube::FakeApi api;
  Servers servers;
  Actor actor = Actor::kKubernetes;  // of the calls that are made now

  std::string default_class = kLocalClass;
  bool quota_is_full = false;
  std::set<std::string> hanging_pods;     // by uid; their containers never start or go on
  std::set<std::string> destroyed_nodes;  // these never return
  std::set<std::string> full_nodes;       // they have no room for a pod, and do not show that
  std::set<std::string> unseen_claims;    // they were deleted after the operator's last pass
  // An accepted rescue must keep each group's writes from before this time.
  std::map<uint64_t, int64_t> promised_ms;

  std::vector<std::string> trace;
  std::string violation;
};

}  // namespace kdb::simulation
