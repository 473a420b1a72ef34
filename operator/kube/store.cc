#include "operator/kube/store.h"

namespace kdb::kube {
namespace {

constexpr char kInstance[] = "app.kubernetes.io/instance";

std::string VersionOf(const Json& object) { return TextAt(object, "/metadata/resourceVersion"); }

}  // namespace

Json Trimmed(const Kind& kind, Json object) {
  if (object.contains("metadata")) object["metadata"].erase("managedFields");
  if (kind == kSecret) {
    object.erase("data");
    object.erase("stringData");
  } else if (kind == kNode) {
    Json ready = ConditionOf(object, "Ready");
    object["status"] = {{"conditions", Json::array({std::move(ready)})}};
    object["metadata"].erase("annotations");
    Json spec{{"taints", PartAt(object, "/spec/taints")},
              {"unschedulable", At<bool>(object, "/spec/unschedulable", false)}};
    object["spec"] = std::move(spec);
  } else if (kind == kPod) {
    const Json container{{"image", TextAt(object, "/spec/containers/0/image")}};
    Json spec{{"nodeName", TextAt(object, "/spec/nodeName")},
              {"volumes", PartAt(object, "/spec/volumes")},
              {"containers", Json::array({container})}};
    object["spec"] = std::move(spec);
  }
  return object;
}

std::vector<Object> Store::Replace(const Kind& kind, const std::string& ns, const Json& items) {
  std::map<Name, Object> found;
  for (const Json& item : items) {
    found.emplace(Name(NamespaceOf(item), NameOf(item)),
                  std::make_shared<const Json>(Trimmed(kind, item)));
  }
  std::vector<Object> changed;
  MutexLock lock(mu_);
  listed_.emplace(kind, ns);
  const Objects& objects = objects_[kind];
  for (const auto& [name, object] : objects) {
    if ((ns.empty() || name.first == ns) && !found.contains(name)) changed.push_back(object);
  }
  for (const Object& gone : changed) SetLocked(kind, {NamespaceOf(*gone), NameOf(*gone)}, nullptr);
  for (const auto& [name, object] : found) {
    const auto present = objects.find(name);
    if (present != objects.end() && VersionOf(*present->second) == VersionOf(*object)) continue;
    SetLocked(kind, name, object);
    changed.push_back(object);
  }
  return changed;
}

void Store::Put(const Kind& kind, Json object) {
  const Name name(NamespaceOf(object), NameOf(object));
  const Object trimmed = std::make_shared<const Json>(Trimmed(kind, std::move(object)));
  MutexLock lock(mu_);
  SetLocked(kind, name, trimmed);
}

void Store::Remove(const Kind& kind, const Json& object) {
  MutexLock lock(mu_);
  SetLocked(kind, {NamespaceOf(object), NameOf(object)}, nullptr);
}

void Store::SetLocked(const Kind& kind, const Name& name, const Object& object) {
  const auto cluster_of = [&](const Json& json) {
    return std::pair(kind, Name(name.first, LabelOf(json, kInstance)));
  };
  Objects& objects = objects_[kind];
  if (const auto old = objects.find(name); old != objects.end()) {
    const auto cluster = by_cluster_.find(cluster_of(*old->second));
    cluster->second.erase(name);
    if (cluster->second.empty()) by_cluster_.erase(cluster);
    objects.erase(old);
  }
  if (object == nullptr) return;
  objects[name] = object;
  by_cluster_[cluster_of(*object)][name] = object;
}

Object Store::Get(const Kind& kind, const std::string& ns, const std::string& name) const {
  MutexLock lock(mu_);
  auto objects = objects_.find(kind);
  if (objects == objects_.end()) return nullptr;
  auto it = objects->second.find({ns, name});
  return it == objects->second.end() ? nullptr : it->second;
}

bool Store::HasAny(const Kind& kind) const {
  MutexLock lock(mu_);
  auto objects = objects_.find(kind);
  return objects != objects_.end() && !objects->second.empty();
}

bool Store::HasListed(const Kind& kind, const std::string& ns) const {
  MutexLock lock(mu_);
  return listed_.contains({kind, ""}) || listed_.contains({kind, ns});
}

std::vector<Object> Store::All(const Kind& kind) const {
  std::vector<Object> all;
  MutexLock lock(mu_);
  auto objects = objects_.find(kind);
  if (objects == objects_.end()) return all;
  for (const auto& [name, object] : objects->second) all.push_back(object);
  return all;
}

std::vector<Object> Store::Of(const Kind& kind, const std::string& ns,
                              const std::string& instance) const {
  std::vector<Object> found;
  MutexLock lock(mu_);
  const auto cluster = by_cluster_.find({kind, {ns, instance}});
  if (cluster == by_cluster_.end()) return found;
  for (const auto& [name, object] : cluster->second) found.push_back(object);
  return found;
}

}  // namespace kdb::kube
