// Where the keys for S3 come from: files, the environment, a web identity token, or the endpoint
// for containers that the environment names. No source guesses a cloud's metadata address.
#pragma once

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "pkg/backup/store/http.h"
#include "pkg/backup/store/s3_settings.h"
#include "pkg/base/clock.h"

namespace kdb::store {

// Thread-safe. Errors hold no secret, and are never NOT_FOUND.
class CredentialSource {
 public:
  virtual ~CredentialSource() = default;

  // Returns the credentials for the next request. UNAVAILABLE is worth another attempt.
  virtual absl::StatusOr<Credentials> Get(Transport& transport, const Clock& clock) = 0;
  // Drops cached credentials, after the store has called them expired.
  virtual void Forget() {}
};

// Takes the files in `directory` if that is not empty, else the first source that the environment
// has. It checks files and variables at once, and sends no request.
absl::StatusOr<std::unique_ptr<CredentialSource>> FindCredentials(const std::string& directory,
                                                                  const S3Settings& settings,
                                                                  Variables variables);

}  // namespace kdb::store
