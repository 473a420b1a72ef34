// A store whose objects are in a bucket of S3, or of a server that speaks its protocol.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>

#include "pkg/backup/store/credentials.h"
#include "pkg/backup/store/http.h"
#include "pkg/backup/store/s3_answers.h"
#include "pkg/backup/store/s3_settings.h"
#include "pkg/backup/store/store.h"
#include "pkg/base/clock.h"

namespace kdb::store {

// Keys that fail CheckName, such as the folder markers of other programs, are no objects.
class S3Store final : public Store {
 public:
  // A request is tried at most kMaxAttempts times. The pause between attempts doubles. After the
  // second attempt, no further one begins once kRetryFor has passed.
  static constexpr int kMaxAttempts = 6;
  static constexpr std::chrono::milliseconds kFirstPause{200};
  static constexpr std::chrono::seconds kRetryFor{25};

  struct Parts {
    std::unique_ptr<Transport> transport;
    std::unique_ptr<CredentialSource> credentials;
    std::unique_ptr<Clock> clock;
    std::function<void(Clock::Duration)> sleep;
    uint64_t seed = 0;  // varies the pauses
  };

  S3Store(S3Settings settings, Parts parts);

  absl::Status Put(std::string_view name, std::string_view content) override;
  absl::StatusOr<std::string> Get(std::string_view name, size_t max_bytes) override;
  absl::Status Delete(std::string_view name) override;
  absl::Status List(std::string_view folder, Visitor visit) override;
  absl::StatusOr<std::vector<std::string>> Folders() override;

 private:
  std::string UrlOf(std::string_view name) const;
  // Puts the operation and the object before the error's message.
  absl::Status Failed(std::string_view verb, std::string_view name,
                      const absl::Status& error) const;
  // Both return the body of a successful answer. Call signs and retries.
  absl::StatusOr<std::string> Call(HttpRequest request);
  absl::StatusOr<std::string> Attempt(HttpRequest request);
  // `start` is empty or ends with a slash. With `only_top`, keys are grouped by their next part.
  absl::StatusOr<ListingPage> FetchPage(std::string_view start, bool only_top,
                                        std::string_view token);
  absl::Status ForEachPage(std::string_view start, bool only_top,
                           absl::FunctionRef<absl::Status(ListingPage&)> take);

  const S3Settings settings_;
  const Parts parts_;
};

}  // namespace kdb::store
