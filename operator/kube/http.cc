#include "operator/kube/http.h"

#include <fmt/format.h>

#include "pkg/base/check.h"

namespace kdb::kube {
namespace {

constexpr long kConnectTimeoutMs = 5000;
// A peer that is gone is noticed within half a minute, also by a watch that hears nothing.
constexpr long kKeepaliveSeconds = 10;

struct Transfer {
  CURL* curl = nullptr;
  const HttpRequest& request;
  const std::atomic<bool>& stopping;
  HttpAnswer answer = {};
};

size_t OnData(char* data, size_t size, size_t count, void* context) {
  auto& transfer = *static_cast<Transfer*>(context);
  const std::string_view bytes(data, size * count);
  long code = 0;
  curl_easy_getinfo(transfer.curl, CURLINFO_RESPONSE_CODE, &code);
  if (transfer.request.on_data && code == 200) {
    transfer.request.on_data(bytes);
  } else {
    transfer.answer.body += bytes;
  }
  return bytes.size();
}

int OnProgress(void* context, curl_off_t, curl_off_t, curl_off_t, curl_off_t) {
  return static_cast<Transfer*>(context)->stopping ? 1 : 0;
}

// Once in the process's life, before there are threads that use it.
bool InitializeCurl() {
  static const bool kInitialized = curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK;
  return kInitialized;
}

}  // namespace

std::string UrlEncoded(std::string_view text) {
  if (text.empty()) return {};
  const std::unique_ptr<char, decltype(&curl_free)> encoded(
      curl_easy_escape(nullptr, text.data(), static_cast<int>(text.size())), curl_free);
  KDB_CHECK(encoded != nullptr, "out of memory");
  return encoded.get();
}

HttpConnection::HttpConnection(const std::atomic<bool>& stopping)
    : stopping_(stopping), curl_(InitializeCurl() ? curl_easy_init() : nullptr) {
  KDB_CHECK(curl_ != nullptr, "libcurl cannot be used");
}

absl::StatusOr<HttpAnswer> HttpConnection::Send(const HttpRequest& request) {
  CURL* curl = curl_.get();
  curl_easy_reset(curl);  // keeps the connection
  Transfer transfer{curl, request, stopping_};
  struct FreeList {
    void operator()(curl_slist* list) const { curl_slist_free_all(list); }
  };
  std::unique_ptr<curl_slist, FreeList> headers;
  for (const std::string& header : request.headers) {
    headers.reset(curl_slist_append(headers.release(), header.c_str()));
  }
  char error[CURL_ERROR_SIZE] = "";
  curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, error);
  curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
  curl_easy_setopt(curl, CURLOPT_PROXY, "");
  curl_easy_setopt(curl, CURLOPT_HTTP_VERSION, CURL_HTTP_VERSION_1_1);
  curl_easy_setopt(curl, CURLOPT_URL, request.url.c_str());
  curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, request.method.c_str());
  curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers.get());
  if (!request.body.empty()) {
    curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE_LARGE,
                     static_cast<curl_off_t>(request.body.size()));
    curl_easy_setopt(curl, CURLOPT_POSTFIELDS, request.body.data());
  }
  if (!request.ca_file.empty()) curl_easy_setopt(curl, CURLOPT_CAINFO, request.ca_file.c_str());
  curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT_MS, kConnectTimeoutMs);
  curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, static_cast<long>(request.timeout.count()));
  curl_easy_setopt(curl, CURLOPT_TCP_KEEPALIVE, 1L);
  curl_easy_setopt(curl, CURLOPT_TCP_KEEPIDLE, kKeepaliveSeconds);
  curl_easy_setopt(curl, CURLOPT_TCP_KEEPINTVL, kKeepaliveSeconds / 2);
  curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, OnData);
  curl_easy_setopt(curl, CURLOPT_WRITEDATA, &transfer);
  curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);
  curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, OnProgress);
  curl_easy_setopt(curl, CURLOPT_XFERINFODATA, &transfer);
  const CURLcode code = curl_easy_perform(curl);
  if (stopping_) return absl::CancelledError("stopping");
  if (code != CURLE_OK) {
    return absl::UnavailableError(
        fmt::format("{}: {}", request.url, error[0] != 0 ? error : curl_easy_strerror(code)));
  }
  curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &transfer.answer.code);
  curl_off_t retry_after = 0;
  curl_easy_getinfo(curl, CURLINFO_RETRY_AFTER, &retry_after);
  transfer.answer.retry_after = std::chrono::seconds(retry_after);
  return std::move(transfer.answer);
}

}  // namespace kdb::kube
