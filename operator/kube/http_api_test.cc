#include "operator/kube/http_api.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <fstream>
#include <thread>

#include "pkg/testing/temporary_directory.h"

namespace kdb::kube {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::StartsWith;

// Answers each request of one connection with the next of its answers, then closes.
class Server {
 public:
  explicit Server(std::vector<std::string> answers) : answers_(std::move(answers)) {
    listener_ = socket(AF_INET, SOCK_STREAM, 0);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof(address);
    EXPECT_EQ(bind(listener_, reinterpret_cast<sockaddr*>(&address), size), 0);
    EXPECT_EQ(listen(listener_, 1), 0);
    EXPECT_EQ(getsockname(listener_, reinterpret_cast<sockaddr*>(&address), &size), 0);
    url_ = fmt::format("http://127.0.0.1:{}", ntohs(address.sin_port));
    thread_ = std::thread([this] { Run(); });
  }
  ~Server() {
    if (thread_.joinable()) thread_.join();
    close(listener_);
  }

  const std::string& url() const { return url_; }
  // Once all answers were given.
  const std::vector<std::string>& requests() {
    thread_.join();
    return requests_;
  }

 private:
  void Run() {
    const int connection = accept(listener_, nullptr, nullptr);
    for (const std::string& answer : answers_) {
      requests_.push_back(ReadRequest(connection));
      EXPECT_EQ(write(connection, answer.data(), answer.size()),
                static_cast<ssize_t>(answer.size()));
    }
    close(connection);
  }
  static std::string ReadRequest(int connection) {
    std::string request;
    size_t wanted = std::string::npos;
    while (request.size() < wanted) {
      char buffer[4096];
      const ssize_t count = read(connection, buffer, sizeof(buffer));
      if (count <= 0) break;
      request.append(buffer, count);
      const size_t end = request.find("\r\n\r\n");
      if (end == std::string::npos) continue;
      const size_t length = request.find("Content-Length: ");
      wanted =
          end + 4 + (length == std::string::npos ? 0 : std::stoul(request.substr(length + 16)));
    }
    return request;
  }

  const std::vector<std::string> answers_;
  int listener_ = -1;
  std::string url_;
  std::vector<std::string> requests_;
  std::thread thread_;
};

std::string Answer(int code, const std::string& body) {
  return fmt::format("HTTP/1.1 {} x\r\nContent-Length: {}\r\n\r\n{}", code, body.size(), body);
}

TEST(HttpApiTest, AppliesAsTheOperatorOverOneConnection) {
  Server server({Answer(200, R"({"a": 1})"), Answer(201, R"({"a": 2})")});
  testing::TemporaryDirectory dir;
  std::ofstream(dir.path() + "/token") << "secret\n";
  HttpApi api({.url = server.url(), .token_file = dir.path() + "/token"});
  const Json object{{"metadata", {{"name", "x"}, {"namespace", "ns"}}}};
  EXPECT_EQ((*api.Apply(kStatefulSet, object))["a"], 1);
  EXPECT_EQ((*api.Apply(kService, object))["a"], 2);
  EXPECT_THAT(
      server.requests(),
      ElementsAre(AllOf(StartsWith("PATCH /apis/apps/v1/namespaces/ns/statefulsets/x"
                                   "?fieldManager=kdb-operator&force=true HTTP/1.1"),
                        HasSubstr("Content-Type: application/apply-patch+yaml\r\n"),
                        HasSubstr("Authorization: Bearer secret\r\n"), HasSubstr(object.dump())),
                  StartsWith("PATCH /api/v1/namespaces/ns/services/x?")));
}

TEST(HttpApiTest, ErrorsHaveTheServersMessage) {
  Server server({Answer(404, R"({"message": "no x"})"),
                 Answer(409, R"({"message": "there", "reason": "AlreadyExists"})"),
                 Answer(409, R"({"reason": "Conflict"})"), Answer(422, "{}"), Answer(403, "{}"),
                 Answer(500, "oops"), Answer(200, "no JSON")});
  HttpApi api({.url = server.url()});
  auto get = [&] { return api.Get(kPod, "ns", "x").status(); };
  EXPECT_EQ(get(), absl::NotFoundError("no x"));
  EXPECT_EQ(get(), absl::AlreadyExistsError("there"));
  EXPECT_TRUE(absl::IsAborted(get()));
  EXPECT_TRUE(absl::IsInvalidArgument(get()));
  EXPECT_TRUE(absl::IsPermissionDenied(get()));
  EXPECT_TRUE(absl::IsUnavailable(get()));
  EXPECT_TRUE(absl::IsUnavailable(get()));
}

TEST(HttpApiTest, AnUnknownFieldIsARefusal) {
  Server server({Answer(500, R"({"message": "failed to create typed patch object: .spec.x"})")});
  HttpApi api({.url = server.url()});
  const Json object{{"metadata", {{"name", "x"}, {"namespace", "ns"}}}};
  EXPECT_TRUE(absl::IsInvalidArgument(api.Apply(kStatefulSet, object).status()));
}

TEST(HttpApiTest, ARefusedEvictionHasThePauseThatTheServerAsksFor) {
  Server server({"HTTP/1.1 429 x\r\nRetry-After: 7\r\nContent-Length: 0\r\n\r\n"});
  HttpApi api({.url = server.url()});
  const absl::Status status = api.Evict("ns", "x", "uid-1");
  EXPECT_TRUE(absl::IsResourceExhausted(status));
  EXPECT_EQ(RetryAfter(status), std::chrono::seconds(7));
  EXPECT_THAT(server.requests(),
              ElementsAre(AllOf(StartsWith("POST /api/v1/namespaces/ns/pods/x/eviction "),
                                HasSubstr(R"("preconditions":{"uid":"uid-1"})"))));
}

TEST(HttpApiTest, DryRunsSaySo) {
  Server server({Answer(200, "{}"), Answer(200, "{}"), Answer(200, "{}")});
  HttpApi api({.url = server.url()});
  const Json object{{"metadata", {{"name", "x"}, {"namespace", "ns"}}}};
  EXPECT_TRUE(api.TryApply(kStatefulSet, object).ok());
  EXPECT_TRUE(api.TryCreate(kStatefulSet, object).ok());
  EXPECT_TRUE(api.TryEvict("ns", "x").ok());
  EXPECT_THAT(server.requests(), ::testing::Each(HasSubstr("dryRun=All HTTP")));
}

TEST(HttpApiTest, AsksForOnePage) {
  Server server({Answer(200, "{}")});
  HttpApi api({.url = server.url()});
  EXPECT_TRUE(api.List(kNode, {.page = "a/b"}).ok());
  EXPECT_THAT(server.requests(), ElementsAre(HasSubstr("&limit=500&continue=a%2Fb ")));
}

TEST(HttpApiTest, TellsWhichGroupsTheServerHas) {
  Server server({Answer(200, "{}"), Answer(404, ""), Answer(503, "")});
  HttpApi api({.url = server.url()});
  EXPECT_TRUE(api.Serves("apps/v1").value());
  EXPECT_FALSE(api.Serves("none/v1").value());
  EXPECT_FALSE(api.Serves("apps/v1").ok());
}

TEST(HttpApiTest, WatchesUntilTheServerEndsTheStream) {
  const std::string head = "HTTP/1.1 200 OK\r\n\r\n";
  Server server({head + R"({"type": "ADDED", "object": {"n": 1}}
{"type": "MODIFIED", "object": {"n": 2}}
)"});
  HttpApi api({.url = server.url()});
  std::vector<std::string> events;
  absl::Status status = api.Watch(
      kPod, {.labels = "a=b"}, "7",
      [&](const std::string& type, const Json& object) { events.push_back(type + object.dump()); });
  EXPECT_TRUE(status.ok()) << status;
  EXPECT_THAT(events, ElementsAre(R"(ADDED{"n":1})", R"(MODIFIED{"n":2})"));
  EXPECT_THAT(server.requests(),
              ElementsAre(AllOf(StartsWith("GET /api/v1/pods?labelSelector=a%3Db&"),
                                HasSubstr("&resourceVersion=7 "))));
}

TEST(HttpApiTest, AWatchSaysThatItsVersionIsTooOld) {
  Server server(
      {"HTTP/1.1 200 OK\r\n\r\n"
       R"({"type": "ERROR", "object": {"code": 410, "message": "too old"}})"
       "\n"});
  HttpApi api({.url = server.url()});
  EXPECT_EQ(api.Watch(kPod, {}, "1", nullptr), absl::OutOfRangeError("too old"));
}

TEST(HttpApiTest, StopEndsAllCalls) {
  HttpApi api({.url = "http://127.0.0.1:1"});
  api.Stop();
  EXPECT_TRUE(absl::IsCancelled(api.Get(kPod, "ns", "x").status()));
}

}  // namespace
}  // namespace kdb::kube
