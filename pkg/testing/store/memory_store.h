// A store in memory, whose calls a test can watch and make fail.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "fmt/format.h"
#include "pkg/backup/store/store.h"
#include "pkg/base/clock.h"
#include "pkg/base/mutex.h"
#include "pkg/base/status.h"

namespace kdb::testing {

class MemoryStore final : public store::Store {
 public:
  // `clock` dates the objects, and outlives the store.
  explicit MemoryStore(const Clock& clock) : clock_(clock) {}

  // Runs before each call, without a lock. `op` is "put", "get", "list" or "delete"; Folders is a
  // "list" of "". An error fails the call before it does anything. Set it while no call runs.
  std::function<absl::Status(std::string_view op, std::string_view name)> before;

  absl::Status Put(std::string_view name, std::string_view content) override {
    KDB_RETURN_IF_ERROR(Begin("put", name));
    MutexLock lock(mu_);
    objects_[std::string(name)] = {std::string(content), clock_.WallMillis()};
    return absl::OkStatus();
  }

  absl::StatusOr<std::string> Get(std::string_view name, size_t max_bytes) override {
    KDB_RETURN_IF_ERROR(Begin("get", name));
    MutexLock lock(mu_);
    const auto found = objects_.find(name);
    if (found == objects_.end()) {
      return absl::NotFoundError(fmt::format("the store has no object {}", name));
    }
    if (found->second.content.size() > max_bytes) {
      return absl::DataLossError(fmt::format("{} is larger than {} bytes", name, max_bytes));
    }
    return found->second.content;
  }

  absl::Status Delete(std::string_view name) override {
    KDB_RETURN_IF_ERROR(Begin("delete", name));
    MutexLock lock(mu_);
    objects_.erase(std::string(name));
    return absl::OkStatus();
  }

  absl::Status List(std::string_view folder, Visitor visit) override {
    KDB_RETURN_IF_ERROR(Begin("list", folder));
    for (const store::Object& object : Objects(std::string(folder) + "/")) {
      KDB_RETURN_IF_ERROR(visit(object));
    }
    return absl::OkStatus();
  }

  absl::StatusOr<std::vector<std::string>> Folders() override {
    if (before) KDB_RETURN_IF_ERROR(before("list", ""));
    std::set<std::string> folders;
    for (const store::Object& object : Objects()) {
      const size_t slash = object.name.find('/');
      if (slash != std::string::npos) folders.insert(object.name.substr(0, slash));
    }
    return std::vector(folders.begin(), folders.end());
  }

  // Returns the objects whose names begin with `prefix`, sorted. It does not call `before`.
  std::vector<store::Object> Objects(std::string_view prefix = "") const {
    std::vector<store::Object> found;
    MutexLock lock(mu_);
    for (auto it = objects_.lower_bound(prefix);
         it != objects_.end() && it->first.starts_with(prefix); ++it) {
      found.push_back({it->first, it->second.content.size(), it->second.modified_ms});
    }
    return found;
  }

 private:
  struct Stored {
    std::string content;
    int64_t modified_ms = 0;
  };

  absl::Status Begin(std::string_view op, std::string_view name) const {
    KDB_RETURN_IF_ERROR(store::CheckName(name));
    return before ? before(op, name) : absl::OkStatus();
  }

  const Clock& clock_;
  mutable Mutex mu_;
  std::map<std::string, Stored, std::less<>> objects_ ABSL_GUARDED_BY(mu_);
};

}  // namespace kdb::testing
