// The passwords that clients may give: those in a file, so that two are valid while one replaces
// the other.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "pkg/base/mutex.h"
#include "pkg/obs/log.h"

namespace kdb::proxy {

// Thread-safe.
class Passwords {
 public:
  // `path` empty: no password is needed. The file `extra_path` has more passwords, and may be
  // missing or empty.
  Passwords(std::string path, obs::Logger logger, std::string extra_path = "");

  // Reads the files. On an error the passwords stay as they are; before the first success nobody
  // gets in.
  absl::Status Reload();
  // Reloads once two calls in a row find the same content, so the first part of a password that is
  // being written never logs in. Logs an error when it appears and when it is gone.
  void Check();
  bool required() const { return !path_.empty(); }
  bool Accepts(std::string_view password) const;
  // Returns acl::HashPassword of each password that it accepts.
  std::vector<std::string> Hashes() const;

 private:
  struct Contents {
    bool operator==(const Contents&) const = default;

    std::string main;  // empty if it cannot be read
    std::string extra;
  };

  Contents Read() const;
  absl::Status Load(const Contents& contents);

  const std::string path_;
  const std::string extra_path_;
  const obs::Logger logger_;

  mutable Mutex mu_;
  std::vector<std::string> valid_ ABSL_GUARDED_BY(mu_);
  std::optional<Contents> loaded_ ABSL_GUARDED_BY(mu_);
  std::optional<Contents> checked_ ABSL_GUARDED_BY(mu_);  // by the last Check
  std::string logged_error_ ABSL_GUARDED_BY(mu_);         // that lasts
};

}  // namespace kdb::proxy
