// Who makes a call of the KV API, and whether that user may make it.
#pragma once

#include <cstdint>
#include <string_view>

#include "absl/status/status.h"
#include "pkg/http2/service.h"
#include "pkg/proxy/commands/local_command.h"

namespace kdb::proxy {

// The metadata with a call's user and password: printable ASCII, or any bytes.
inline constexpr char kUserMetadata[] = "kdb-user";
inline constexpr char kUserBytesMetadata[] = "kdb-user-bin";
inline constexpr char kPasswordMetadata[] = "kdb-password";
inline constexpr char kPasswordBytesMetadata[] = "kdb-password-bin";

// One for each I/O thread: it keeps the user of the last call. Not thread-safe.
class KvApiCaller {
 public:
  // `proxy` outlives it.
  explicit KvApiCaller(const ProxyContext& proxy) : proxy_(proxy) {}

  // Each call begins with this. UNAUTHENTICATED: the user or the password is wrong.
  absl::Status Authenticate(const http2::Metadata& metadata);
  // These two are PERMISSION_DENIED if the user may not run the command. A scan counts as SCAN, and
  // as a GET of all keys with the prefix.
  absl::Status Authorize(const redis::Command& command, acl::Args args) const;
  absl::Status AuthorizeScan(std::string_view prefix) const;

 private:
  void Log(DenialLog::Event event, std::string_view user) const;

  const ProxyContext& proxy_;
  AccountPtr account_;
  uint64_t generation_ = 0;  // of the users when account_ was looked up
};

}  // namespace kdb::proxy
