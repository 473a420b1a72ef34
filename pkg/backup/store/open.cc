#include "pkg/backup/store/open.h"

#include <algorithm>
#include <cstdlib>
#include <thread>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "fmt/format.h"
#include "pkg/backup/store/directory_store.h"
#include "pkg/backup/store/s3_store.h"
#include "pkg/base/random.h"
#include "pkg/base/status.h"

namespace kdb::store {
namespace {

std::string ProcessVariable(const char* name) {
  const char* value = std::getenv(name);  // NOLINT(concurrency-mt-unsafe): nothing sets variables
  return value == nullptr ? "" : value;
}

absl::Status CheckCaFile(const std::string& path) {
  if (path.empty()) return absl::OkStatus();
  const std::unique_ptr<FileSystem> fs = NewPosixFileSystem();
  const absl::Status opened = fs->Open(path, OpenMode::kReadOnly).status();
  if (opened.ok()) return absl::OkStatus();
  return absl::InvalidArgumentError("the CA file for S3: " + std::string(opened.message()));
}

absl::StatusOr<std::unique_ptr<Store>> OpenS3(const Options& options) {
  KDB_ASSIGN_OR_RETURN(S3Settings settings, S3SettingsOf(options, ProcessVariable));
  KDB_RETURN_IF_ERROR(CheckCaFile(settings.ca_file));
  S3Store::Parts parts;
  KDB_ASSIGN_OR_RETURN(parts.credentials,
                       FindCredentials(options.s3_credentials, settings, ProcessVariable));
  KDB_ASSIGN_OR_RETURN(parts.transport, NewCurlTransport());
  parts.clock = std::make_unique<SystemClock>();
  parts.sleep = [](Clock::Duration pause) { std::this_thread::sleep_for(pause); };
  parts.seed = SystemSeed();
  parts.patient = options.patient;
  parts.warn = options.warn;
  return std::make_unique<S3Store>(std::move(settings), std::move(parts));
}

// A mistyped URL must not become a directory on a disk that is lost with the cluster.
absl::Status CheckDirectory(const Options& options) {
  const std::string& location = options.location;
  const auto refuse = [](std::string_view advice) {
    return absl::InvalidArgumentError(
        fmt::format("the store must be a directory or s3://BUCKET/PREFIX{}", advice));
  };
  if (location.empty()) return refuse(": give --store");
  if (location.starts_with("gs://")) {
    return refuse("; for Google Cloud Storage write s3://, with its --s3-endpoint and HMAC keys");
  }
  if (location.starts_with("http://") || location.starts_with("https://")) {
    return refuse("; give the server's URL with --s3-endpoint");
  }
  if (location.starts_with("file://")) return refuse("; write a directory without file://");
  if (location.find("://") != location.npos || absl::StartsWithIgnoreCase(location, "s3:")) {
    return refuse(", not another kind of URL");
  }
  if (location.starts_with("~/")) return refuse("; only a shell expands ~, so write the full path");
  if (std::ranges::any_of(location, absl::ascii_iscntrl)) {
    return refuse(", without control characters such as a newline");
  }
  if (!options.s3_endpoint.empty() || !options.s3_region.empty() || !options.s3_cacert.empty() ||
      !options.s3_credentials.empty() || options.s3_virtual_host ||
      !options.s3_encryption.empty() || !options.s3_kms_key.empty()) {
    return absl::InvalidArgumentError(fmt::format(
        "the store {} is a directory, but an --s3 flag is set: write s3://BUCKET/PREFIX",
        location));
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::unique_ptr<Store>> Open(const Options& options) {
  if (options.location.starts_with(kS3Scheme)) return OpenS3(options);
  KDB_RETURN_IF_ERROR(CheckDirectory(options));
  return std::make_unique<DirectoryStore>(NewPosixFileSystem(), std::make_unique<SystemClock>(),
                                          options.location, options.create);
}

}  // namespace kdb::store
