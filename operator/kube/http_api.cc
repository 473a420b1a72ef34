#include "operator/kube/http_api.h"

#include <fmt/format.h>

#include <cstdlib>
#include <fstream>
#include <sstream>

#include "pkg/base/status.h"
#include "pkg/base/text.h"

namespace kdb::kube {
namespace {

using std::chrono::steady_clock;

constexpr char kAccount[] = "/var/run/secrets/kubernetes.io/serviceaccount/";
constexpr std::chrono::minutes kTokenAge{1};
constexpr int kWatchSeconds = 290;  // API servers end older ones at will
constexpr std::chrono::seconds kWatchTimeout{kWatchSeconds + 30};
constexpr int kPageSize = 500;
constexpr char kManager[] = "fieldManager=kdb-operator";
constexpr char kJson[] = "application/json";
constexpr char kMergePatch[] = "application/merge-patch+json";
constexpr char kApplyPatch[] = "application/apply-patch+yaml";  // JSON is YAML

std::string ReadText(const std::string& path) {
  std::ostringstream text;
  text << std::ifstream(path).rdbuf();
  return std::string(Trim(text.str().substr(0, text.str().find_last_not_of("\r\n") + 1)));
}

std::string PathOf(const Kind& kind, const std::string& ns, const std::string& name = {}) {
  std::string path = fmt::format("/{}/{}", kind.version == "v1" ? "api" : "apis", kind.version);
  if (kind.namespaced && !ns.empty()) path += "/namespaces/" + UrlEncoded(ns);
  path += fmt::format("/{}", kind.plural);
  if (!name.empty()) path += "/" + UrlEncoded(name);
  return path;
}

std::string QueryOf(const Selection& selection) {
  return fmt::format("labelSelector={}&fieldSelector={}", UrlEncoded(selection.labels),
                     UrlEncoded(selection.fields));
}

Json EvictionOf(const std::string& ns, const std::string& name) {
  return {{"apiVersion", "policy/v1"},
          {"kind", "Eviction"},
          {"metadata", {{"name", name}, {"namespace", ns}}}};
}

absl::StatusCode CodeOf(long http, const Json& answer) {
  switch (http) {
    case 404:
      return absl::StatusCode::kNotFound;
    case 409:
      return TextAt(answer, "/reason") == "AlreadyExists" ? absl::StatusCode::kAlreadyExists
                                                          : absl::StatusCode::kAborted;
    case 400:
    case 422:
      return absl::StatusCode::kInvalidArgument;
    case 401:
    case 403:
      return absl::StatusCode::kPermissionDenied;
    case 410:
      return absl::StatusCode::kOutOfRange;
    case 429:
      return absl::StatusCode::kResourceExhausted;
    case 500:
      // Server-side apply reports an unknown field or a wrong type as an error of its own.
      return TextAt(answer, "/message").starts_with("failed to create typed patch object")
                 ? absl::StatusCode::kInvalidArgument
                 : absl::StatusCode::kUnavailable;
    default:
      return absl::StatusCode::kUnavailable;
  }
}

absl::Status ErrorOf(const std::string& path, long http, const Json& answer) {
  std::string message = TextAt(answer, "/message");
  if (message.empty()) message = fmt::format("the API server answers {} to {}", http, path);
  return absl::Status(CodeOf(http, answer), message);
}

absl::Status ErrorOf(const std::string& path, const HttpAnswer& answer) {
  const Json body = Json::parse(answer.body, nullptr, /*allow_exceptions=*/false);
  return WithRetryAfter(ErrorOf(path, answer.code, body), answer.retry_after);
}

// Calls `take` for every whole line.
class Lines {
 public:
  explicit Lines(std::function<void(std::string_view)> take) : take_(std::move(take)) {}
  void Add(std::string_view bytes) {
    for (size_t end; (end = bytes.find('\n')) != bytes.npos; bytes.remove_prefix(end + 1)) {
      rest_ += bytes.substr(0, end);
      take_(rest_);
      rest_.clear();
    }
    rest_ += bytes;
  }

 private:
  const std::function<void(std::string_view)> take_;
  std::string rest_;
};

}  // namespace

absl::StatusOr<InCluster> FindCluster() {
  const char* host = std::getenv("KUBERNETES_SERVICE_HOST");  // NOLINT(concurrency-mt-unsafe)
  const char* port = std::getenv("KUBERNETES_SERVICE_PORT");  // NOLINT(concurrency-mt-unsafe)
  std::string ns = ReadText(std::string(kAccount) + "namespace");
  if (host == nullptr || port == nullptr || ns.empty()) {
    return absl::FailedPreconditionError(
        "not running in a pod with a service account: name an API server with --api-server");
  }
  const std::string name = host;
  const bool ipv6 = name.find(':') != name.npos;
  return InCluster{
      {.url = fmt::format("https://{}{}{}:{}", ipv6 ? "[" : "", name, ipv6 ? "]" : "", port),
       .token_file = std::string(kAccount) + "token",
       .ca_file = std::string(kAccount) + "ca.crt"},
      std::move(ns)};
}

absl::StatusOr<Json> HttpApi::Get(const Kind& kind, const std::string& ns,
                                  const std::string& name) {
  return Call("GET", PathOf(kind, ns, name), {}, kJson);
}

absl::StatusOr<Json> HttpApi::List(const Kind& kind, const Selection& selection) {
  const std::string path = fmt::format("{}?{}&limit={}&continue={}", PathOf(kind, selection.ns),
                                       QueryOf(selection), kPageSize, UrlEncoded(selection.page));
  return Call("GET", path, {}, kJson);
}

absl::Status HttpApi::Watch(const Kind& kind, const Selection& selection,
                            const std::string& version, const OnEvent& on_event) {
  absl::Status status;
  Lines lines([&](std::string_view line) {
    Json event = Json::parse(line, nullptr, /*allow_exceptions=*/false);
    const std::string type = TextAt(event, "/type");
    if (type == "ERROR") {
      status.Update(ErrorOf("a watch", At<long>(event, "/object/code", 0), event["object"]));
    } else if (!type.empty()) {
      on_event(type, std::move(event["object"]));
    }
  });
  const std::string path =
      fmt::format("{}?{}&watch=1&allowWatchBookmarks=true&timeoutSeconds={}&resourceVersion={}",
                  PathOf(kind, selection.ns), QueryOf(selection), kWatchSeconds, version);
  HttpRequest request;
  request.timeout = kWatchTimeout;
  request.on_data = [&](std::string_view bytes) { lines.Add(bytes); };
  KDB_ASSIGN_OR_RETURN(HttpAnswer answer, Send(std::move(request), path));
  return answer.code == 200 ? status : ErrorOf(path, answer);
}

absl::StatusOr<Json> HttpApi::Apply(const Kind& kind, const Json& object) {
  const std::string path = PathOf(kind, NamespaceOf(object), NameOf(object));
  return Call("PATCH", fmt::format("{}?{}&force=true", path, kManager), object, kApplyPatch);
}

absl::StatusOr<Json> HttpApi::Create(const Kind& kind, const Json& object) {
  return Call("POST", fmt::format("{}?{}", PathOf(kind, NamespaceOf(object)), kManager), object,
              kJson);
}

absl::StatusOr<Json> HttpApi::Update(const Kind& kind, const Json& object) {
  const std::string path = PathOf(kind, NamespaceOf(object), NameOf(object));
  return Call("PUT", fmt::format("{}?{}", path, kManager), object, kJson);
}

absl::StatusOr<Json> HttpApi::Patch(const Kind& kind, const std::string& ns,
                                    const std::string& name, const Json& patch) {
  return Call("PATCH", fmt::format("{}?{}", PathOf(kind, ns, name), kManager), patch, kMergePatch);
}

absl::StatusOr<Json> HttpApi::PatchStatus(const Kind& kind, const std::string& ns,
                                          const std::string& name, const Json& patch) {
  return Call("PATCH", fmt::format("{}/status?{}", PathOf(kind, ns, name), kManager), patch,
              kMergePatch);
}

absl::Status HttpApi::Delete(const Kind& kind, const std::string& ns, const std::string& name,
                             const Deletion& how) {
  Json options{{"apiVersion", "v1"},
               {"kind", "DeleteOptions"},
               {"propagationPolicy", how.orphan ? "Orphan" : "Background"}};
  if (!how.uid.empty()) options["preconditions"] = {{"uid", how.uid}};
  if (how.force) options["gracePeriodSeconds"] = 0;
  return Call("DELETE", PathOf(kind, ns, name), options, kJson).status();
}

absl::Status HttpApi::Evict(const std::string& ns, const std::string& name,
                            const std::string& uid) {
  Json eviction = EvictionOf(ns, name);
  eviction["deleteOptions"]["preconditions"]["uid"] = uid;
  return Call("POST", PathOf(kPod, ns, name) + "/eviction", eviction, kJson).status();
}

absl::Status HttpApi::TryApply(const Kind& kind, const Json& object) {
  const std::string path = fmt::format("{}?{}&force=true&dryRun=All",
                                       PathOf(kind, NamespaceOf(object), NameOf(object)), kManager);
  return Call("PATCH", path, object, kApplyPatch).status();
}

absl::Status HttpApi::TryCreate(const Kind& kind, const Json& object) {
  const std::string path =
      fmt::format("{}?{}&dryRun=All", PathOf(kind, NamespaceOf(object)), kManager);
  return Call("POST", path, object, kJson).status();
}

absl::Status HttpApi::TryEvict(const std::string& ns, const std::string& name) {
  const std::string path = PathOf(kPod, ns, name) + "/eviction?dryRun=All";
  return Call("POST", path, EvictionOf(ns, name), kJson).status();
}

absl::StatusOr<bool> HttpApi::Serves(const std::string& group_version) {
  const absl::Status status = Call("GET", "/apis/" + group_version, {}, kJson).status();
  if (status.ok() || absl::IsNotFound(status)) return status.ok();
  return status;
}

absl::StatusOr<Json> HttpApi::Call(const std::string& method, const std::string& path,
                                   const Json& body, const std::string& content_type) {
  HttpRequest request{.method = method, .headers = {"Content-Type: " + content_type}};
  // Text that is no UTF-8 cannot come from the API server, nor go there.
  if (!body.is_null()) request.body = body.dump(-1, ' ', false, Json::error_handler_t::replace);
  KDB_ASSIGN_OR_RETURN(HttpAnswer answer, Send(std::move(request), path));
  if (answer.code < 200 || answer.code > 299) return ErrorOf(path, answer);
  Json json = Json::parse(answer.body, nullptr, /*allow_exceptions=*/false);
  if (json.is_discarded()) return absl::UnavailableError("no JSON in the answer to " + path);
  return json;
}

absl::StatusOr<HttpAnswer> HttpApi::Send(HttpRequest request, const std::string& path) {
  request.url = server_.url + path;
  request.ca_file = server_.ca_file;
  request.headers.emplace_back("Accept: application/json");
  if (std::string token = Token(); !token.empty()) {
    request.headers.push_back("Authorization: Bearer " + token);
  }
  std::unique_ptr<HttpConnection> connection;
  {
    MutexLock lock(mu_);
    if (!idle_.empty()) {
      connection = std::move(idle_.back());
      idle_.pop_back();
    }
  }
  if (connection == nullptr) connection = std::make_unique<HttpConnection>(stopping_);
  absl::StatusOr<HttpAnswer> answer = connection->Send(request);
  MutexLock lock(mu_);
  idle_.push_back(std::move(connection));
  return answer;
}

std::string HttpApi::Token() {
  if (server_.token_file.empty()) return {};
  MutexLock lock(mu_);  // over a small file's read
  const auto now = steady_clock::now();
  if (token_.empty() || now - token_read_ > kTokenAge) {
    token_ = ReadText(server_.token_file);
    token_read_ = now;
  }
  return token_;
}

}  // namespace kdb::kube
