// The tests of all stores share this code.
#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "fmt/format.h"
#include "pkg/backup/store/http.h"
#include "pkg/backup/store/store.h"
#include "pkg/base/clock.h"

namespace kdb::store {

using StatusCode = absl::StatusCode;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

inline ::testing::AssertionResult Fails(const absl::Status& status, StatusCode code,
                                        std::string_view words = "") {
  if (status.code() == code && status.ToString().find(words) != std::string::npos) {
    return ::testing::AssertionSuccess();
  }
  return ::testing::AssertionFailure() << status;
}

// Sorted.
inline std::vector<std::string> NamesIn(Store& store, std::string_view folder,
                                        const Selection& selection = {}) {
  std::vector<std::string> names;
  const absl::Status listed = store.ListSome(folder, selection, [&](const Object& object) {
    names.push_back(object.name);
    return absl::OkStatus();
  });
  EXPECT_EQ(listed, absl::OkStatus());
  std::ranges::sort(names);
  return names;
}

inline absl::Status ListStatus(Store& store, std::string_view folder) {
  return store.List(folder, [](const Object&) { return absl::OkStatus(); });
}

class SetClock final : public Clock {
 public:
  Duration Monotonic() const override { return elapsed; }
  int64_t WallMillis() const override { return wall_ms; }

  Duration elapsed{0};
  int64_t wall_ms = 0;
};

struct FakeVariables {
  std::string operator()(const char* name) const {
    return values.contains(name) ? values.at(name) : "";
  }

  std::map<std::string, std::string> values = {};
};

// Gives its answers in turn, and repeats the last one.
class FakeTransport final : public Transport {
 public:
  struct Sent {
    std::string line;  // method and URL
    std::vector<std::string> headers;
    std::string body;
    Credentials credentials;
    bool direct = false;
  };

  absl::StatusOr<HttpAnswer> Send(const HttpRequest& request) override {
    sent.push_back({request.method + " " + request.url, request.headers, std::string(request.body),
                    request.credentials == nullptr ? Credentials() : *request.credentials,
                    request.direct});
    absl::StatusOr<HttpAnswer> answer = answers.front();
    if (answers.size() > 1) answers.pop_front();
    return answer;
  }

  std::deque<absl::StatusOr<HttpAnswer>> answers = {HttpAnswer{200}};
  std::vector<Sent> sent;
};

inline HttpAnswer S3Error(long http, std::string_view code, std::string_view message = "text") {
  return {http, fmt::format("<Error><Code>{}</Code><Message>{}</Message></Error>", code, message)};
}

}  // namespace kdb::store
