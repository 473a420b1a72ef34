// HTTP/1.1 requests to one server, by libcurl.
#pragma once

#include <curl/curl.h>

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace kdb::kube {

struct HttpRequest {
  std::string method = "GET";
  std::string url = {};
  std::vector<std::string> headers = {};
  std::string body = {};
  std::string ca_file = {};  // empty: the system's
  std::chrono::milliseconds timeout{15'000};
  // Gets the body of a good answer as it comes; else the answer has it.
  std::function<void(std::string_view)> on_data = {};
};

struct HttpAnswer {
  long code = 0;
  std::string body;
  std::chrono::seconds retry_after{0};  // from the header Retry-After
};

// Percent-encodes text for any part of a URL.
std::string UrlEncoded(std::string_view text);

// One connection, which is kept between requests. Not thread-safe.
class HttpConnection {
 public:
  // Requests end within a second of *stopping, with CANCELLED.
  explicit HttpConnection(const std::atomic<bool>& stopping);

  // UNAVAILABLE: no complete answer.
  absl::StatusOr<HttpAnswer> Send(const HttpRequest& request);

 private:
  struct Cleanup {
    void operator()(CURL* curl) const { curl_easy_cleanup(curl); }
  };

  const std::atomic<bool>& stopping_;
  const std::unique_ptr<CURL, Cleanup> curl_;
};

}  // namespace kdb::kube
