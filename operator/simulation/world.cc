#include "operator/simulation/world.h"

#include <fmt/format.h>

#include <chrono>
#include <utility>

#include "operator/controller/time_text.h"
#include "pkg/base/check.h"

namespace kdb::simulation {
namespace {

std::string NamespaceFor(const kube::Kind& kind) { return kind.namespaced ? kNamespace : ""; }

}  // namespace

std::string World::Timestamp() const { return controller::Timestamp(WallMillis()); }

const Json* World::Find(const kube::Kind& kind, const std::string& name) const {
  return api.Find(kind, NamespaceFor(kind), name);
}

std::vector<const Json*> World::All(const kube::Kind& kind) const {
  std::vector<const Json*> all;
  for (const std::string& name : api.NamesOf(kind)) all.push_back(Find(kind, name));
  return all;
}

const Json& World::Cluster() const {
  static const Json kNone;
  const Json* cluster = Find(kube::kCluster, kName);
  return cluster == nullptr ? kNone : *cluster;
}

void World::Create(const kube::Kind& kind, Json object) {
  if (kind.namespaced) object["metadata"]["namespace"] = kNamespace;
  const absl::Status status = api.Create(kind, object).status();
  KDB_CHECK(status.ok(), "{}", status.ToString());
}

void World::Patch(const kube::Kind& kind, const std::string& name, const Json& patch) {
  const absl::Status status = api.Patch(kind, NamespaceFor(kind), name, patch).status();
  KDB_CHECK(status.ok(), "{}", status.ToString());
}

void World::Delete(const kube::Kind& kind, const std::string& name, const kube::Deletion& how) {
  const absl::Status status = api.Delete(kind, NamespaceFor(kind), name, how);
  KDB_CHECK(status.ok() || absl::IsNotFound(status), "{}", status.ToString());
}

absl::Status World::PatchSpec(const Json& patch) {
  absl::Status status = api.Patch(kube::kCluster, kNamespace, kName, {{"spec", patch}}).status();
  Note(fmt::format("spec {}: {}", patch.dump(), status.ToString()));
  return status;
}

void World::AddNode() {
  const std::string name = fmt::format("node-{}", api.NamesOf(kube::kNode).size());
  Create(kube::kNode,
         {{"metadata", {{"name", name}, {"labels", {{"kubernetes.io/hostname", name}}}}}});
  SetNodeReady(name, true);
}

void World::SetNodeReady(const std::string& node, bool ready) {
  const Json condition{{"type", "Ready"},
                       {"status", ready ? "True" : "Unknown"},
                       {"lastTransitionTime", Timestamp()}};
  Patch(kube::kNode, node, {{"status", {{"conditions", Json::array({condition})}}}});
}

bool World::IsUp(const std::string& node) const {
  const Json* object = Find(kube::kNode, node);
  return object != nullptr && kube::TextAt(*object, "/status/conditions/0/status") == "True";
}

void World::Note(const std::string& line) {
  trace.push_back(fmt::format("{:5} s  {}", now / std::chrono::seconds(1), line));
}

void World::Violate(const std::string& what) {
  Note("VIOLATION: " + what);
  if (violation.empty()) violation = what;
}

}  // namespace kdb::simulation
