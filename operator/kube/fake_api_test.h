// An API server in memory, for tests: objects with versions and generations, server-side apply by
// one manager, finalizers. It has no controllers: tests say what those would.
#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "operator/kube/api.h"
#include "operator/kube/store.h"
#include "pkg/base/status.h"

namespace kdb::kube {

class FakeApi final : public Api {
 public:
  absl::StatusOr<Json> Get(const Kind& kind, const std::string& ns,
                           const std::string& name) override {
    ++reads;
    if (get_errors.contains(name)) return get_errors.at(name);
    auto it = objects_.find({kind, ns, name});
    if (it == objects_.end()) return NotFound(kind, name);
    return it->second;
  }
  absl::StatusOr<Json> List(const Kind& kind, const Selection& selection) override {
    ++reads;
    Json list{{"metadata", {{"resourceVersion", std::to_string(version_)}}},
              {"items", Json::array()}};
    const size_t first = selection.page.empty() ? 0 : std::stoul(selection.page);
    size_t index = 0;
    for (const auto& [key, object] : objects_) {
      if (std::get<0>(key) != kind || index++ < first) continue;
      if (list["items"].size() == page_size) {
        list["metadata"]["continue"] = std::to_string(first + page_size);
        break;
      }
      list["items"].push_back(object);
    }
    return list;
  }
  absl::Status Watch(const Kind&, const Selection&, const std::string&, const OnEvent&) override {
    return watch();
  }

  absl::StatusOr<Json> Apply(const Kind& kind, const Json& object) override {
    if (absl::Status refusal = Refusal(kind, object); !refusal.ok()) return refusal;
    const Key key = KeyOf(kind, object);
    Json next = objects_.contains(key) ? objects_.at(key) : Json::object();
    if (!UidOf(object).empty() && UidOf(object) != UidOf(next)) {
      return absl::AbortedError("uid mismatch");
    }
    const auto before = applied_.find(key);
    if (before != applied_.end()) Withdraw(before->second, object, &next);
    next.merge_patch(object);
    absl::StatusOr<Json> stored = Store(key, std::move(next));
    if (stored.ok() && tracks_fields) applied_[key] = object;
    return stored;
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
    const absl::Status refusal = Refusal(kind, it->second);
    if (!refusal.ok() && patch.contains("spec")) return refusal;
    const std::string version = TextAt(patch, "/metadata/resourceVersion");
    if (!version.empty() && version != TextAt(it->second, "/metadata/resourceVersion")) {
      return absl::AbortedError("the object has been modified");
    }
    Json next = it->second;
    next.merge_patch(patch);
    return Store(it->first, std::move(next));
  }
  absl::StatusOr<Json> PatchStatus(const Kind& kind, const std::string& ns, const std::string& name,
                                   const Json& patch) override {
    return Patch(kind, ns, name, patch);
  }
  absl::Status Delete(const Kind& kind, const std::string& ns, const std::string& name,
                      const Deletion& how) override {
    auto it = objects_.find({kind, ns, name});
    if (it == objects_.end()) return NotFound(kind, name);
    if (!how.uid.empty() && UidOf(it->second) != how.uid) {
      return absl::AbortedError("the UID in the precondition does not match");
    }
    if (!may_write()) return absl::UnavailableError("no answer");
    on_delete(kind, it->second, how);
    changed_.insert(it->first);
    ++writes;
    deletions.push_back(fmt::format("{}/{}{}{}", kind.plural, name, how.orphan ? " orphan" : "",
                                    how.force ? " force" : ""));
    if (PartAt(it->second, "/metadata/finalizers").empty()) {
      objects_.erase(it);
    } else {
      it->second["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z";
      it->second["metadata"]["resourceVersion"] = std::to_string(++version_);
    }
    return absl::OkStatus();
  }
  absl::Status Evict(const std::string& ns, const std::string& name,
                     const std::string& uid) override {
    KDB_RETURN_IF_ERROR(TryEvict(ns, name));
    absl::Status status = Delete(kPod, ns, name, {.uid = uid});
    if (status.ok()) deletions.back() += " evict";
    return status;
  }
  absl::Status TryApply(const Kind& kind, const Json& object) override {
    KDB_RETURN_IF_ERROR(Refusal(kind, object));
    const Key key = KeyOf(kind, object);
    const Json before = objects_.contains(key) ? objects_.at(key) : Json();
    Json next = before;
    if (!next.is_null() && applied_.contains(key)) Withdraw(applied_.at(key), object, &next);
    next.merge_patch(object);
    return admit(kind, before, next);
  }
  absl::Status TryCreate(const Kind& kind, const Json& object) override {
    KDB_RETURN_IF_ERROR(Refusal(kind, object));
    Json next = object;
    KDB_RETURN_IF_ERROR(admit(kind, Json(), next));
    return objects_.contains(KeyOf(kind, object)) ? absl::AlreadyExistsError("it exists")
                                                  : absl::OkStatus();
  }
  absl::Status TryEvict(const std::string&, const std::string& name) override {
    if (!evictions.ok()) return evictions;
    if (!may_evict(name)) return absl::ResourceExhaustedError("it would violate the budget");
    return absl::OkStatus();
  }
  void Stop() override {}

  // Gives the store the objects that the operator watches.
  void Sync(kube::Store& store) {
    for (const Kind& kind : kWatchedKinds) {
      Json ours = Json::array();
      for (const auto& [key, object] : objects_) {
        if (std::get<0>(key) == kind && IsWatched(kind, object)) ours.push_back(object);
      }
      store.Replace(kind, "", ours);
    }
    store.Replace(kNode, "", List(kNode, {})->at("items"));
  }
  // Does the same faster, for a store that only these two functions have changed. Changes of the
  // `late` kinds wait for a later call. Returns the kinds in which the store is now behind.
  std::set<Kind> SyncChanges(kube::Store& store, const std::set<Kind>& late) {
    std::set<Kind> behind;
    for (const Key& key : std::exchange(changed_, {})) {
      const auto& [kind, ns, name] = key;
      const Json* object = Find(kind, ns, name);
      if (late.contains(kind)) {
        changed_.insert(key);
        behind.insert(kind);
      } else if (object != nullptr && IsWatched(kind, *object)) {
        store.Put(kind, *object);
      } else if (const Object old = store.Get(kind, ns, name)) {
        store.Remove(kind, *old);
      }
    }
    return behind;
  }
  // Null if there is none. It is valid until the object is deleted.
  const Json* Find(const Kind& kind, const std::string& ns, const std::string& name) const {
    const auto it = objects_.find({kind, ns, name});
    return it == objects_.end() ? nullptr : &it->second;
  }
  std::vector<std::string> NamesOf(const Kind& kind) const {
    std::vector<std::string> names;
    for (auto it = objects_.lower_bound({kind, "", ""});
         it != objects_.end() && std::get<0>(it->first) == kind; ++it) {
      names.push_back(std::get<2>(it->first));
    }
    return names;
  }

  std::map<std::string, absl::Status> get_errors;  // by object name
  int reads = 0;
  int writes = 0;                      // that changed something
  std::vector<std::string> deletions;  // such as "pods/my-meta-0 evict"
  size_t page_size = 500;
  absl::Status evictions;     // why they are refused
  bool tracks_fields = true;  // false: Apply removes no field, and keeps no copy of its argument
  std::function<absl::Status()> watch = [] { return absl::CancelledError("stopping"); };
  // By the object's name: why it is refused.
  std::map<std::string, absl::Status> refusals;
  // Asked before every change. If it says no, the call fails and changes nothing.
  std::function<bool()> may_write = [] { return true; };
  // Stands for the defaults and the validation of an API server. `before` is null for a new object.
  std::function<absl::Status(const Kind&, const Json& before, Json& after)> admit =
      [](const Kind&, const Json&, Json&) { return absl::OkStatus(); };
  std::function<bool(const std::string& pod)> may_evict = [](const std::string&) { return true; };
  // Runs before a deletion, and must not change an object.
  std::function<void(const Kind&, const Json&, const Deletion&)> on_delete =
      [](const Kind&, const Json&, const Deletion&) {};

 private:
  using Key = std::tuple<Kind, std::string, std::string>;

  static bool IsWatched(const Kind& kind, const Json& object) {
    if (kind == kNode || IsCustomResource(kind)) return true;
    return std::ranges::count(kWatchedKinds, kind) > 0 &&
           LabelOf(object, "app.kubernetes.io/managed-by") == "kdb-operator";
  }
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

  // Removes the fields that were applied before and are not applied now.
  static void Withdraw(const Json& before, const Json& now, Json* object) {
    for (const auto& [key, value] : before.items()) {
      if (!object->contains(key)) continue;
      const Json rest = now.value(key, Json::object());
      if (value.is_object() && rest.is_object()) Withdraw(value, rest, &(*object)[key]);
      if (!now.contains(key) && (!value.is_object() || (*object)[key].empty())) object->erase(key);
    }
  }

  absl::StatusOr<Json> Store(const Key& key, Json next) {
    if (objects_.contains(key) && objects_.at(key) == next) return next;
    if (!may_write()) return absl::UnavailableError("no answer");
    static const Json kNew;
    KDB_RETURN_IF_ERROR(
        admit(std::get<0>(key), objects_.contains(key) ? objects_.at(key) : kNew, next));
    changed_.insert(key);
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
  std::map<Key, Json> applied_;
  std::set<Key> changed_;  // since SyncChanges
  int64_t version_ = 0;
};

}  // namespace kdb::kube
