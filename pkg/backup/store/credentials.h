// The sources of all providers' credentials share these types.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "pkg/backup/store/http.h"
#include "pkg/base/clock.h"
#include "pkg/base/mutex.h"
#include "pkg/env/file_system.h"

namespace kdb::store {

inline constexpr size_t kMaxTokenAnswerBytes = 256 << 10;
// GKE's metadata server ignores a pod for its first seconds, and an update of Azure's takes 70 s.
inline constexpr std::chrono::minutes kMetadataPatience{2};

// Thread-safe. Errors hold no secret. They are never NOT_FOUND or PERMISSION_DENIED, which callers
// would take for facts about an object.
class CredentialSource {
 public:
  virtual ~CredentialSource() = default;

  // Returns the credentials for the next request. UNAVAILABLE is worth another attempt.
  virtual absl::StatusOr<Credentials> Get(Transport& transport, const Clock& clock) = 0;
  // Drops credentials that the store has refused, unless newer ones have replaced them.
  virtual void Forget(const Credentials& /*refused*/) {}
  // How long UNAVAILABLE is worth waiting for, even before the first success.
  virtual std::chrono::minutes patience() const { return {}; }
};

class FixedCredentials final : public CredentialSource {
 public:
  explicit FixedCredentials(Credentials credentials) : credentials_(std::move(credentials)) {}

  absl::StatusOr<Credentials> Get(Transport&, const Clock&) override { return credentials_; }

 private:
  const Credentials credentials_;
};

struct TemporaryCredentials {
  Credentials credentials;
  int64_t expires_ms = 0;
};

// Keeps temporary credentials, and renews them shortly before they expire. Concurrent calls share
// one fetch, because Azure's metadata server takes only five requests at once.
class RenewedCredentials : public CredentialSource {
 public:
  absl::StatusOr<Credentials> Get(Transport& transport, const Clock& clock) final;
  void Forget(const Credentials& refused) final;

 private:
  virtual absl::StatusOr<TemporaryCredentials> Fetch(Transport& transport,
                                                     int64_t now_ms) const = 0;
  // Describes Fetch, to follow the word "cannot".
  virtual std::string Task() const = 0;

  absl::StatusOr<TemporaryCredentials> FetchOneLineEach(Transport& transport, int64_t now_ms) const;
  bool IsValidLocked(int64_t now_ms) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  absl::StatusOr<Credentials> Renew(Transport& transport, const Clock& clock);

  Mutex mu_;
  CondVar fetched_;
  bool fetching_ ABSL_GUARDED_BY(mu_) = false;
  uint64_t finished_fetches_ ABSL_GUARDED_BY(mu_) = 0;
  absl::StatusOr<Credentials> last_outcome_ ABSL_GUARDED_BY(mu_);
  std::optional<TemporaryCredentials> cached_ ABSL_GUARDED_BY(mu_);
  Clock::Duration next_renewal_ ABSL_GUARDED_BY(mu_) = {};
};

absl::Status BadCredentials(std::string_view why);

// Drops the white space around a value. A line break within it would end a header.
absl::StatusOr<std::string> OneLine(std::string value, std::string_view origin);

// Reads a small text file. An optional file that is missing reads as empty.
absl::StatusOr<std::string> ReadSecretText(FileSystem& fs, const std::string& path, bool required);
// The same for a file of one line. A required one must not be empty.
absl::StatusOr<std::string> ReadSecret(FileSystem& fs, const std::string& path, bool required);

}  // namespace kdb::store
