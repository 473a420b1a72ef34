#include "pkg/backup/successors.h"

#include <algorithm>

#include "pkg/base/status.h"

namespace kdb::backup {
namespace {

constexpr char kSuccessors[] = "successors";

}  // namespace

// The name says it all, but every object of a store is a wrapped message.
absl::Status RecordSuccessor(Repository& source, const std::string& cluster_id) {
  return source.Write(std::string(kSuccessors) + "/" + cluster_id, backuppb::Marks());
}

absl::StatusOr<std::vector<std::string>> FindSuccessors(store::Store& store,
                                                        const std::string& cluster_id) {
  KDB_ASSIGN_OR_RETURN(const std::vector<std::string> clusters, ListClusters(store));
  std::vector<std::string> family{cluster_id}, successors;
  for (size_t i = 0; i < family.size(); ++i) {
    Repository repository(store, family[i]);
    KDB_ASSIGN_OR_RETURN(const std::vector<std::string> backups, repository.ListBackups());
    if (i > 0 && !backups.empty()) successors.push_back(family[i]);
    KDB_RETURN_IF_ERROR(repository.List(kSuccessors, [&](const store::Object& object) {
      const bool is_new = std::ranges::count(family, object.name) == 0;
      if (is_new && std::ranges::count(clusters, object.name) > 0) family.push_back(object.name);
      return absl::OkStatus();
    }));
  }
  return successors;
}

}  // namespace kdb::backup
