// What the API server has, as last heard: reconciling reads it without a call.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "operator/kube/api.h"
#include "pkg/base/mutex.h"

namespace kdb::kube {

// Shared: readers keep what they read while it is replaced.
using Object = std::shared_ptr<const Json>;

// Drops large parts that the operator does not read: managedFields, the data of a Secret, and most
// of a node and of a pod's spec.
Json Trimmed(const Kind& kind, Json object);

// Thread-safe. Keeps objects trimmed.
class Store {
 public:
  // All of a kind in a namespace (empty: in all), in place of what was there. Returns those that
  // came, changed or went.
  std::vector<Object> Replace(const Kind& kind, const std::string& ns, const Json& items);
  void Put(const Kind& kind, Json object);
  void Remove(const Kind& kind, const Json& object);

  // Null: there is none.
  Object Get(const Kind& kind, const std::string& ns, const std::string& name) const;
  bool HasAny(const Kind& kind) const;
  // Replace was called for this namespace, so a missing object does not exist.
  bool HasListed(const Kind& kind, const std::string& ns) const;
  // By name.
  std::vector<Object> All(const Kind& kind) const;
  // Those of one cluster, by their label.
  std::vector<Object> Of(const Kind& kind, const std::string& ns,
                         const std::string& instance) const;

 private:
  using Name = std::pair<std::string, std::string>;
  using Objects = std::map<Name, Object>;

  // A null object removes the name.
  void SetLocked(const Kind& kind, const Name& name, const Object& object)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  mutable Mutex mu_;
  std::map<Kind, Objects> objects_ ABSL_GUARDED_BY(mu_);
  std::set<std::pair<Kind, std::string>> listed_ ABSL_GUARDED_BY(mu_);
  // The same objects by kind, namespace and the label of their cluster.
  std::map<std::pair<Kind, Name>, Objects> by_cluster_ ABSL_GUARDED_BY(mu_);
};

}  // namespace kdb::kube
