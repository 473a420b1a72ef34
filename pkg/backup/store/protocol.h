// A protocol hides how the HTTP APIs of S3, Google Cloud Storage and Azure Blob Storage differ. All
// three write, read and delete an object by PUT, GET and DELETE of its URL.
#pragma once

#include <cstdint>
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

// Names are whole keys.
struct ListingPage {
  std::vector<Object> objects;
  std::vector<std::string> common_prefixes;
  PageStart next;
};

// Chooses whole keys.
struct Listing {
  std::string prefix = {};
  std::string after = {};  // a server may ignore it
  bool only_top = false;   // keys are grouped by their next part
};

// Thread-safe, and does no I/O.
class Protocol {
 public:
  virtual ~Protocol() = default;

  // Adds what one attempt needs, such as its authorization. `credentials` outlive the attempt.
  virtual void Prepare(HttpRequest& request, const Credentials& credentials,
                       int64_t now_ms) const = 0;
  // Converts an answer that is not OK to an error of store.h, without a secret. UNAVAILABLE is
  // worth another attempt, and so is UNAUTHENTICATED with new credentials.
  virtual absl::Status Error(const HttpAnswer& answer, const Credentials& credentials) const = 0;

  // Returns what follows the bucket's URL in the request for a page.
  virtual std::string PageQuery(const Listing& listing, const PageStart& start) const = 0;
  virtual absl::StatusOr<ListingPage> ParsePage(std::string_view body) const = 0;

  // The flag that names the server.
  virtual std::string_view endpoint_flag() const = 0;
};

}  // namespace kdb::store
