#include "pkg/ctl/report/report_pages.h"

#include <curl/curl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <netdb.h>

#include <memory>
#include <set>
#include <string_view>

#include "pkg/base/host_port.h"
#include "pkg/base/status.h"
#include "pkg/base/text.h"

namespace kdb::ctl {
namespace {

constexpr size_t kMaxPageBytes = 16 << 20;

size_t AppendToPage(char* data, size_t /*one*/, size_t size, void* page) {
  std::string& body = static_cast<AdminPage*>(page)->body;
  if (body.size() + size > kMaxPageBytes) return 0;
  body.append(data, size);
  return size;
}

// The text between `prefix` and the last `"}` of each line that starts with `prefix`.
std::vector<std::string_view> LabelsAfter(std::string_view metrics, std::string_view prefix) {
  std::vector<std::string_view> found;
  for (std::string_view line : LinesOf(metrics)) {
    if (!line.starts_with(prefix)) continue;
    line.remove_prefix(prefix.size());
    found.push_back(line.substr(0, line.rfind("\"}")));
  }
  return found;
}

}  // namespace

std::optional<std::string> DefaultAdminAddress(const std::string& address) {
  const absl::StatusOr<HostPort> where = ParseAddress(address);
  if (!where.ok() || (where->port != "8080" && where->port != "8088")) return std::nullopt;
  const bool pod = where->host.ends_with(".svc");
  return address.substr(0, address.rfind(':')) + (pod || where->port == "8080" ? ":9080" : ":9088");
}

absl::StatusOr<std::vector<std::string>> AllAddressesOf(const std::string& address) {
  KDB_ASSIGN_OR_RETURN(const HostPort where, ParseAddress(address));
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (const int error = getaddrinfo(where.host.c_str(), nullptr, &hints, &found); error != 0) {
    return absl::UnavailableError(gai_strerror(error));
  }
  const std::unique_ptr<addrinfo, decltype(&freeaddrinfo)> owner(found, freeaddrinfo);
  std::set<std::string> ipv4, ipv6;
  for (const addrinfo* info = found; info != nullptr; info = info->ai_next) {
    char ip[NI_MAXHOST] = {};
    const int error =
        getnameinfo(info->ai_addr, info->ai_addrlen, ip, sizeof(ip), nullptr, 0, NI_NUMERICHOST);
    if (error != 0) return absl::UnavailableError(gai_strerror(error));
    if (info->ai_family == AF_INET) {
      ipv4.insert(fmt::format("{}:{}", ip, where.port));
    } else {
      ipv6.insert(fmt::format("[{}]:{}", ip, where.port));
    }
  }
  const std::set<std::string>& chosen = ipv4.empty() ? ipv6 : ipv4;
  return std::vector<std::string>(chosen.begin(), chosen.end());
}

absl::StatusOr<AdminPage> ReadAdminPage(const std::string& address, const std::string& path,
                                        std::chrono::milliseconds timeout) {
  static const CURLcode kStarted = curl_global_init(CURL_GLOBAL_DEFAULT);
  if (kStarted != CURLE_OK) return absl::UnavailableError(curl_easy_strerror(kStarted));
  const std::unique_ptr<CURL, decltype(&curl_easy_cleanup)> curl(curl_easy_init(),
                                                                 curl_easy_cleanup);
  if (curl == nullptr) return absl::UnavailableError("cannot start an HTTP request");
  AdminPage page;
  curl_easy_setopt(curl.get(), CURLOPT_URL, fmt::format("http://{}{}", address, path).c_str());
  curl_easy_setopt(curl.get(), CURLOPT_PROXY, "");
  curl_easy_setopt(curl.get(), CURLOPT_NOSIGNAL, 1L);
  curl_easy_setopt(curl.get(), CURLOPT_TIMEOUT_MS, static_cast<long>(timeout.count()));
  curl_easy_setopt(curl.get(), CURLOPT_WRITEFUNCTION, AppendToPage);
  curl_easy_setopt(curl.get(), CURLOPT_WRITEDATA, &page);
  const CURLcode result = curl_easy_perform(curl.get());
  if (result != CURLE_OK) return absl::UnavailableError(curl_easy_strerror(result));
  long code = 0;
  curl_easy_getinfo(curl.get(), CURLINFO_RESPONSE_CODE, &code);
  page.code = static_cast<int>(code);
  return page;
}

std::string SettingsIn(const std::string& metrics) {
  constexpr std::string_view kBetween = "\",value=\"";
  std::set<std::string> lines;
  for (const std::string_view labels : LabelsAfter(metrics, "kdb_setting_info{setting=\"")) {
    const size_t at = labels.find(kBetween);
    if (at == labels.npos) continue;
    // A label's escapes are valid in YAML, too.
    lines.insert(
        fmt::format("{}: \"{}\"\n", labels.substr(0, at), labels.substr(at + kBetween.size())));
  }
  return fmt::format("{}", fmt::join(lines, ""));
}

std::string VersionIn(const std::string& metrics) {
  const auto versions = LabelsAfter(metrics, "kdb_build_info{version=\"");
  return versions.empty() ? "unknown" : std::string(versions.front());
}

}  // namespace kdb::ctl
