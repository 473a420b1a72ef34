// An API server in memory, for tests: objects with versions and generations, server-side apply by
// one manager, finalizers. It has no controllers: tests say what those would.
#pragma once

#include <fmt/format.h>

#include <functional>
#include <map>
#include <string>
#include <tuple>
#include <vector>

#include "operator/kube/api.h"
#include "operator/kube/store.h"

namespace kdb::kube {

class FakeApi final : public Api {
 public:
  absl::StatusOr<Json> Get(const Kind& kind, const std::string& ns,
                           const std::string& name) override {
    ++reads;
    auto it = objects_.find({kind, ns, name});
    if (it == objects_.end()) return NotFound(kind, name);
    return it->second;
  }
  absl::StatusOr<Json> List(const Kind& kind, const Selection&) override {
    ++reads;
    Json items = Json::array();
    for (const auto& [key, object] : objects_) {
      if (std::get<0>(key) == kind) items.push_back(object);
    }
    return Json{{"metadata", {{"resourceVersion", std::to_string(version_)}}}, {"items", items}};
  }
  absl::Status Watch(const Kind&, const Selection&, const std::string&, const OnEvent&) override {
    return absl::CancelledError("not in tests");
  }

  absl::StatusOr<Json> Apply(const Kind& kind, const Json& object) override {
    if (absl::Status refusal = Refusal(kind, object); !refusal.ok()) return refusal;
    const Key key = KeyOf(kind, object);
    Json next = object;
    if (auto it = objects_.find(key); it != objects_.end()) {
      next = it->second;
      next.merge_patch(object);
    }
    return Store(key, std::move(next));
  }
  absl::StatusOr<Json> Create(const Kind& kind, const Json& object) override {
    if (absl::Status refusal = Refusal(kind, object); !refusal.ok()) return refusal;
    if (objects_.contains(KeyOf(kind, object))) {
      return absl::AlreadyExistsError(fmt::format("{} already exists", NameOf(object)));
    }
    return Store(KeyOf(kind, object), object);
  }
  absl::StatusOr<Json> Update(const Kind& kind, const Json& object) override {
    auto it = objects_.find(KeyOf(kind, object));
    if (it == objects_.end()) return NotFound(kind, NameOf(object));
    if (TextAt(it->second, "/metadata/resourceVersion") !=
        TextAt(object, "/metadata/resourceVersion")) {
      return absl::AbortedError("the object has been modified");
    }
    return Store(it->first, object);
  }
  absl::StatusOr<Json> Patch(const Kind& kind, const std::string& ns, const std::string& name,
                             const Json& patch) override {
    auto it = objects_.find({kind, ns, name});
    if (it == objects_.end()) return NotFound(kind, name);
    Json next = it->second;
    next.merge_patch(patch);
    return Store(it->first, std::move(next));
  }
  absl::StatusOr<Json> PatchStatus(const Kind& kind, const std::string& ns, const std::string& name,
                                   const Json& patch) override {
    return Patch(kind, ns, name, patch);
  }
  absl::Status Delete(const Kind& kind, const std::string& ns, const std::string& name,
                      const std::string& uid) override {
    auto it = objects_.find({kind, ns, name});
    if (it == objects_.end()) return NotFound(kind, name);
    if (!uid.empty() && TextAt(it->second, "/metadata/uid") != uid) {
      return absl::AbortedError("the UID in the precondition does not match");
    }
    if (!may_write()) return absl::UnavailableError("no answer");
    ++writes;
    if (PartAt(it->second, "/metadata/finalizers").empty()) {
      objects_.erase(it);
    } else {
      it->second["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z";
      it->second["metadata"]["resourceVersion"] = std::to_string(++version_);
    }
    return absl::OkStatus();
  }
  void Stop() override {}

  // What watches would have brought.
  void Sync(kube::Store& store) {
    for (const Kind& kind : {kCluster, kConfigMap, kDeployment, kDisruptionBudget, kPod, kSecret,
                             kService, kStatefulSet, kVolumeClaim}) {
      store.Replace(kind, "", List(kind, {})->at("items"));
    }
  }
  std::vector<std::string> NamesOf(const Kind& kind) const {
    std::vector<std::string> names;
    for (const auto& [key, object] : objects_) {
      if (std::get<0>(key) == kind) names.push_back(std::get<2>(key));
    }
    return names;
  }

  int reads = 0;
  int writes = 0;  // that changed something
  // By the object's name: why it is refused.
  std::map<std::string, absl::Status> refusals;
  // Asked before every change. If it says no, the call fails and changes nothing.
  std::function<bool()> may_write = [] { return true; };

 private:
  using Key = std::tuple<Kind, std::string, std::string>;

  static Key KeyOf(const Kind& kind, const Json& object) {
    return {kind, NamespaceOf(object), NameOf(object)};
  }
  static absl::Status NotFound(const Kind& kind, const std::string& name) {
    return absl::NotFoundError(fmt::format("{} \"{}\" not found", kind.plural, name));
  }
  absl::Status Refusal(const Kind&, const Json& object) const {
    auto it = refusals.find(NameOf(object));
    return it == refusals.end() ? absl::OkStatus() : it->second;
  }

  absl::StatusOr<Json> Store(const Key& key, Json next) {
    if (objects_.contains(key) && objects_.at(key) == next) return next;
    if (!may_write()) return absl::UnavailableError("no answer");
    Json& present = objects_[key];
    Json& metadata = next["metadata"];
    ++writes;
    if (!present.is_null()) {
      const bool same_spec = PartAt(present, "/spec") == PartAt(next, "/spec");
      metadata["generation"] = At<int64_t>(present, "/metadata/generation", 1) + !same_spec;
    } else {
      metadata["generation"] = 1;
      if (!metadata.contains("uid")) metadata["uid"] = fmt::format("uid-{}", version_ + 1);
    }
    metadata["resourceVersion"] = std::to_string(++version_);
    present = next;
    if (metadata.contains("deletionTimestamp") && PartAt(next, "/metadata/finalizers").empty()) {
      objects_.erase(key);
    }
    return next;
  }

  std::map<Key, Json> objects_;
  int64_t version_ = 0;
};

}  // namespace kdb::kube
