// The Kubernetes API over HTTP.
#pragma once

#include <atomic>
#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "operator/kube/api.h"
#include "operator/kube/http.h"
#include "pkg/base/mutex.h"

namespace kdb::kube {

struct ApiServer {
  std::string url = {};         // without a slash at its end
  std::string token_file = {};  // read again each minute, since tokens rotate; empty: none
  std::string ca_file = {};     // empty: the system's
};

// The API server as a pod finds it, and the pod's own namespace.
struct InCluster {
  ApiServer server;
  std::string ns;
};
// FAILED_PRECONDITION: this process does not run in a pod that has a service account.
absl::StatusOr<InCluster> FindCluster();

class HttpApi final : public Api {
 public:
  explicit HttpApi(ApiServer server) : server_(std::move(server)) {}

  absl::StatusOr<Json> Get(const Kind& kind, const std::string& ns,
                           const std::string& name) override;
  absl::StatusOr<Json> List(const Kind& kind, const Selection& selection) override;
  absl::Status Watch(const Kind& kind, const Selection& selection, const std::string& version,
                     const OnEvent& on_event) override;
  absl::StatusOr<Json> Apply(const Kind& kind, const Json& object) override;
  absl::StatusOr<Json> Create(const Kind& kind, const Json& object) override;
  absl::StatusOr<Json> Update(const Kind& kind, const Json& object) override;
  absl::StatusOr<Json> Patch(const Kind& kind, const std::string& ns, const std::string& name,
                             const Json& patch) override;
  absl::StatusOr<Json> PatchStatus(const Kind& kind, const std::string& ns, const std::string& name,
                                   const Json& patch) override;
  absl::Status Delete(const Kind& kind, const std::string& ns, const std::string& name,
                      const Deletion& how) override;
  absl::Status Evict(const std::string& ns, const std::string& name,
                     const std::string& uid) override;
  absl::Status TryApply(const Kind& kind, const Json& object) override;
  absl::Status TryCreate(const Kind& kind, const Json& object) override;
  absl::Status TryEvict(const std::string& ns, const std::string& name) override;
  void Stop() override { stopping_ = true; }

  // Tells whether the API server has an API group, such as "apps/v1".
  absl::StatusOr<bool> Serves(const std::string& group_version);

 private:
  absl::StatusOr<Json> Call(const std::string& method, const std::string& path, const Json& body,
                            const std::string& content_type);
  absl::StatusOr<HttpAnswer> Send(HttpRequest request, const std::string& path);
  std::string Token();

  const ApiServer server_;
  std::atomic<bool> stopping_ = false;
  Mutex mu_;
  std::vector<std::unique_ptr<HttpConnection>> idle_ ABSL_GUARDED_BY(mu_);
  std::string token_ ABSL_GUARDED_BY(mu_);
  std::chrono::steady_clock::time_point token_read_ ABSL_GUARDED_BY(mu_);
};

}  // namespace kdb::kube
