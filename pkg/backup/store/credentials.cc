#include "pkg/backup/store/credentials.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "fmt/format.h"
#include "pkg/backup/store/s3_answers.h"
#include "pkg/base/mutex.h"
#include "pkg/base/status.h"
#include "pkg/base/text.h"
#include "pkg/env/file_system.h"

namespace kdb::store {
namespace {

constexpr const char* kKeyIdName = "AWS_ACCESS_KEY_ID";
constexpr const char* kSecretName = "AWS_SECRET_ACCESS_KEY";
constexpr const char* kSessionTokenName = "AWS_SESSION_TOKEN";
constexpr size_t kMaxSecretBytes = 64 << 10;
constexpr size_t kMaxStsAnswerBytes = 256 << 10;
// A role's credentials are renewed this long before they expire.
constexpr int64_t kRenewalMarginMs = 5 * 60 * 1000;
// While they are still valid, renewals are at least this far apart.
constexpr std::chrono::seconds kRenewalPause{10};

absl::Status BadCredentials(std::string_view why) {
  return absl::FailedPreconditionError(fmt::format("S3 credentials: {}", why));
}

// Drops the white space around a value. A line break within it would end a header.
absl::StatusOr<std::string> OneLine(std::string value, std::string_view origin) {
  absl::StripAsciiWhitespace(&value);
  if (std::ranges::any_of(value, absl::ascii_iscntrl)) {
    return BadCredentials(fmt::format("{} must be one line of text", origin));
  }
  return value;
}

// An optional file that is missing reads as empty.
absl::StatusOr<std::string> ReadSecret(FileSystem& fs, const std::string& path, bool required) {
  const absl::StatusOr<uint64_t> size = fs.FileSize(path);
  if (absl::IsNotFound(size.status()) && !required) return std::string();
  if (size.value_or(0) > kMaxSecretBytes) return BadCredentials(path + " is too large");
  const absl::StatusOr<std::string> content = ReadFile(fs, path);
  if (!content.ok()) return BadCredentials(std::string(content.status().message()));
  const absl::StatusOr<std::string_view> text = TextOf(*content);
  if (!text.ok()) return BadCredentials(path + ": " + std::string(text.status().message()));
  KDB_ASSIGN_OR_RETURN(std::string value, OneLine(std::string(*text), path));
  if (value.empty() && required) return BadCredentials(path + " is empty");
  return value;
}

class FixedCredentials final : public CredentialSource {
 public:
  explicit FixedCredentials(Credentials credentials) : credentials_(std::move(credentials)) {}

  absl::StatusOr<Credentials> Get(Transport&, const Clock&) override { return credentials_; }

 private:
  const Credentials credentials_;
};

// Reads the files for each request, which costs far less than the request.
class FileCredentials final : public CredentialSource {
 public:
  explicit FileCredentials(std::string directory) : directory_(std::move(directory)) {}

  absl::StatusOr<Credentials> Get(Transport&, const Clock&) override {
    // A Secret may be replaced between two files, which would pair an old id with a new key.
    KDB_ASSIGN_OR_RETURN(const Credentials first, Read());
    KDB_ASSIGN_OR_RETURN(Credentials second, Read());
    if (first != second) return absl::UnavailableError("S3 credentials: the files are changing");
    return second;
  }

  absl::StatusOr<Credentials> Read() const {
    const auto read = [&](const char* name, bool required) {
      return ReadSecret(*fs_, fmt::format("{}/{}", directory_, name), required);
    };
    Credentials credentials;
    KDB_ASSIGN_OR_RETURN(credentials.key_id, read(kKeyIdName, true));
    KDB_ASSIGN_OR_RETURN(credentials.secret, read(kSecretName, true));
    KDB_ASSIGN_OR_RETURN(credentials.session_token, read(kSessionTokenName, false));
    return credentials;
  }

 private:
  const std::unique_ptr<FileSystem> fs_ = NewPosixFileSystem();
  const std::string directory_;
};

// Keeps a role's credentials, and renews them shortly before they expire.
class RoleCredentials : public CredentialSource {
 public:
  absl::StatusOr<Credentials> Get(Transport& transport, const Clock& clock) final {
    {
      MutexLock lock(mu_);
      const int64_t left_ms = cached_ ? cached_->expires_ms - clock.WallMillis() : 0;
      const bool due = left_ms <= kRenewalMarginMs && clock.Monotonic() >= next_renewal_;
      if (cached_ && left_ms > 0 && !due) return cached_->credentials;
      if (left_ms > 0) next_renewal_ = clock.Monotonic() + kRenewalPause;
    }
    const absl::StatusOr<AssumedRole> renewed = FetchOneLineEach(transport);
    MutexLock lock(mu_);
    if (renewed.ok()) {
      cached_ = *renewed;
      return renewed->credentials;
    }
    // If renewals keep failing, the error is returned once these have expired.
    if (cached_ && clock.WallMillis() < cached_->expires_ms) return cached_->credentials;
    const bool passes = absl::IsUnavailable(renewed.status());
    return absl::Status(
        passes ? absl::StatusCode::kUnavailable : absl::StatusCode::kPermissionDenied,
        fmt::format("cannot {}: {}", Task(), std::string(renewed.status().message())));
  }

  void Forget() final {
    MutexLock lock(mu_);
    cached_.reset();
  }

 private:
  virtual absl::StatusOr<AssumedRole> Fetch(Transport& transport) const = 0;
  // Describes Fetch, to follow the word "cannot".
  virtual std::string Task() const = 0;

  absl::StatusOr<AssumedRole> FetchOneLineEach(Transport& transport) const {
    KDB_ASSIGN_OR_RETURN(AssumedRole role, Fetch(transport));
    for (std::string* value :
         {&role.credentials.key_id, &role.credentials.secret, &role.credentials.session_token}) {
      KDB_ASSIGN_OR_RETURN(*value, OneLine(*value, "each value of the answer"));
    }
    return role;
  }

  Mutex mu_;
  std::optional<AssumedRole> cached_ ABSL_GUARDED_BY(mu_);
  Clock::Duration next_renewal_ ABSL_GUARDED_BY(mu_) = {};
};

// Exchanges the token of a Kubernetes service account for a role's credentials.
class WebIdentity final : public RoleCredentials {
 public:
  struct Role {
    std::string token_file;
    std::string arn;
    std::string session_name;
  };

  WebIdentity(Role role, const S3Settings& settings)
      : role_(std::move(role)), url_(settings.sts_url), ca_file_(settings.sts_ca_file) {}

  absl::StatusOr<std::string> ReadToken() const { return ReadSecret(*fs_, role_.token_file, true); }

 private:
  absl::StatusOr<AssumedRole> Fetch(Transport& transport) const override {
    KDB_ASSIGN_OR_RETURN(const std::string token, ReadToken());
    const std::string form = fmt::format(
        "Action=AssumeRoleWithWebIdentity&RoleArn={}&RoleSessionName={}&Version=2011-06-15"
        "&WebIdentityToken={}",
        PercentEncoded(role_.arn), PercentEncoded(role_.session_name), PercentEncoded(token));
    const HttpRequest request{.method = "POST",
                              .url = url_ + "/",
                              .body = form,
                              .ca_file = ca_file_,
                              .max_answer_bytes = kMaxStsAnswerBytes};
    KDB_ASSIGN_OR_RETURN(const HttpAnswer answer, transport.Send(request));
    if (!answer.ok()) return ErrorOf(answer, {token});
    return ParseAssumedRole(answer.body);
  }

  std::string Task() const override {
    return fmt::format("assume the role {} at {}", role_.arn, url_);
  }

  const std::unique_ptr<FileSystem> fs_ = NewPosixFileSystem();
  const Role role_;
  const std::string url_;
  const std::string ca_file_;
};

// Asks the platform's agent, as with EKS Pod Identity.
class ContainerIdentity final : public RoleCredentials {
 public:
  ContainerIdentity(std::string url, Variables variables)
      : url_(std::move(url)),
        token_file_(variables("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE")),
        token_(variables("AWS_CONTAINER_AUTHORIZATION_TOKEN")) {}

  // The platform replaces the file before its token expires.
  absl::StatusOr<std::string> ReadToken() const {
    return token_file_.empty() ? OneLine(token_, "AWS_CONTAINER_AUTHORIZATION_TOKEN")
                               : ReadSecret(*fs_, token_file_, true);
  }

 private:
  absl::StatusOr<AssumedRole> Fetch(Transport& transport) const override {
    KDB_ASSIGN_OR_RETURN(const std::string token, ReadToken());
    HttpRequest request{.method = "GET",
                        .url = url_,
                        .max_answer_bytes = kMaxStsAnswerBytes,
                        .direct = url_.starts_with("http:")};
    if (!token.empty()) request.headers.push_back("Authorization: " + token);
    KDB_ASSIGN_OR_RETURN(const HttpAnswer answer, transport.Send(request));
    if (!answer.ok()) return AgentErrorOf(answer, token);
    return ParseContainerRole(answer.body);
  }

  std::string Task() const override {
    return fmt::format("get credentials from {}", AuthorityOf(url_));
  }

  const std::unique_ptr<FileSystem> fs_ = NewPosixFileSystem();
  const std::string url_;
  const std::string token_file_;
  const std::string token_;
};

// Plain HTTP shows the token and the keys, so AWS allows it only for hosts on the same machine.
bool IsSafeForKeys(std::string_view url) {
  if (!url.starts_with("http://") && !url.starts_with("https://")) return false;
  std::string_view host = AuthorityOf(url);
  if (host.find('@') != host.npos) return false;
  if (url.starts_with("https://")) return true;
  if (!host.ends_with(']')) host = host.substr(0, host.rfind(':'));
  if (host.starts_with("127.")) return host.find_first_not_of("0123456789.") == host.npos;
  return host == "localhost" || host == "[::1]" || host == "169.254.170.2" ||
         host == "169.254.170.23" || host == "[fd00:ec2::23]";
}

absl::StatusOr<std::unique_ptr<CredentialSource>> FindContainerIdentity(Variables variables) {
  constexpr const char* kUriName = "AWS_CONTAINER_CREDENTIALS_FULL_URI";
  KDB_ASSIGN_OR_RETURN(std::string url, OneLine(variables(kUriName), kUriName));
  if (url.empty()) {
    return BadCredentials(fmt::format(
        "none found; give --s3-credentials, or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or "
        "AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN, or {}",
        kUriName));
  }
  if (!IsSafeForKeys(url)) {
    return BadCredentials(fmt::format(
        "{} must be https://, or http:// with a loopback address or that of the EKS or ECS agent, "
        "and have no user",
        kUriName));
  }
  auto source = std::make_unique<ContainerIdentity>(std::move(url), variables);
  KDB_RETURN_IF_ERROR(source->ReadToken().status());
  return source;
}

absl::StatusOr<std::unique_ptr<CredentialSource>> FindRole(const S3Settings& settings,
                                                           Variables variables) {
  WebIdentity::Role role{variables("AWS_WEB_IDENTITY_TOKEN_FILE"), variables("AWS_ROLE_ARN"),
                         variables("AWS_ROLE_SESSION_NAME")};
  if (role.token_file.empty() || role.arn.empty()) return FindContainerIdentity(variables);
  if (role.session_name.empty()) role.session_name = "kdb-backup";
  auto source = std::make_unique<WebIdentity>(std::move(role), settings);
  KDB_RETURN_IF_ERROR(source->ReadToken().status());
  return source;
}

}  // namespace

absl::StatusOr<std::unique_ptr<CredentialSource>> FindCredentials(const std::string& directory,
                                                                  const S3Settings& settings,
                                                                  Variables variables) {
  if (!directory.empty()) {
    auto source = std::make_unique<FileCredentials>(directory);
    KDB_RETURN_IF_ERROR(source->Read().status());
    return source;
  }
  Credentials fixed;
  KDB_ASSIGN_OR_RETURN(fixed.key_id, OneLine(variables(kKeyIdName), kKeyIdName));
  KDB_ASSIGN_OR_RETURN(fixed.secret, OneLine(variables(kSecretName), kSecretName));
  KDB_ASSIGN_OR_RETURN(fixed.session_token,
                       OneLine(variables(kSessionTokenName), kSessionTokenName));
  if (fixed.key_id.empty() && fixed.secret.empty()) return FindRole(settings, variables);
  if (fixed.key_id.empty() || fixed.secret.empty()) {
    return BadCredentials(fmt::format("set both {} and {}", kKeyIdName, kSecretName));
  }
  return std::make_unique<FixedCredentials>(std::move(fixed));
}

}  // namespace kdb::store
