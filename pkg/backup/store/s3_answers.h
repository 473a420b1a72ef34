// Reads the answers of S3, and of the services that give out credentials.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/backup/store/http.h"
#include "pkg/backup/store/store.h"

namespace kdb::store {

// Says where the next page begins. Both are empty before the first page, and after the last.
struct PageStart {
  std::string token = {};
  std::string marker = {};  // the last key so far, for a server that knows only ListObjects

  friend bool operator==(const PageStart&, const PageStart&) = default;
};

// One answer to ListObjectsV2 or ListObjects. Names are whole keys.
struct ListingPage {
  std::vector<Object> objects;
  std::vector<std::string> common_prefixes;
  PageStart next;
};
absl::StatusOr<ListingPage> ParseListing(std::string_view xml);

// The answer to AssumeRoleWithWebIdentity.
struct AssumedRole {
  Credentials credentials;
  int64_t expires_ms = 0;
};
absl::StatusOr<AssumedRole> ParseAssumedRole(std::string_view xml);
// The same from the endpoint for containers, as with EKS Pod Identity.
absl::StatusOr<AssumedRole> ParseContainerRole(std::string_view json);

// Converts an answer that is not OK to an error of store.h. UNAVAILABLE is worth another attempt,
// and so is UNAUTHENTICATED with new credentials. The message has the server's error code and
// text, without any of `secrets`.
absl::Status ErrorOf(const HttpAnswer& answer, std::initializer_list<std::string_view> secrets);
// The same for the endpoint for containers, whose errors are plain text or JSON.
absl::Status AgentErrorOf(const HttpAnswer& answer, std::string_view token);

}  // namespace kdb::store
