#include "pkg/ctl/certs.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <system_error>

#include "pkg/base/damage.h"
#include "pkg/base/status.h"
#include "pkg/env/errno_status.h"
#include "pkg/tls/authority.h"
#include "pkg/tls/files.h"

namespace kdb::ctl {
namespace {

using Path = std::filesystem::path;

constexpr char kDefaultDomain[] = "eraftkdb";
constexpr mode_t kPublic = 0644;
constexpr mode_t kSecret = 0600;

// Replaces the file in one step, because servers read it at any time. A key is never readable by
// others, not even for a moment.
absl::Status Save(const Path& path, const std::string& text, mode_t mode) {
  std::error_code error;
  std::filesystem::create_directories(path.parent_path(), error);
  if (error) return ErrnoStatus(error.value(), "mkdir", path.parent_path().string());
  std::string temporary = path.string() + ".XXXXXX";
  const int fd = mkostemp(temporary.data(), O_CLOEXEC);
  if (fd < 0) return ErrnoStatus(errno, "create", path.string());
  errno = ENOSPC;  // the cause of a short write
  const bool saved = write(fd, text.data(), text.size()) == static_cast<ssize_t>(text.size()) &&
                     fchmod(fd, mode) == 0 && fsync(fd) == 0 &&
                     rename(temporary.c_str(), path.c_str()) == 0;
  absl::Status status = saved ? absl::OkStatus() : ErrnoStatus(errno, "write", path.string());
  close(fd);
  if (!saved) unlink(temporary.c_str());
  return status;
}

bool IsAbsent(const Path& path) {
  std::error_code error;
  return std::filesystem::status(path, error).type() == std::filesystem::file_type::not_found;
}

// The signing CA's certificate and key share one file, so that they change together.
Path AuthorityPath(const CertsArgs& args) { return Path(args.dir) / "authority" / "ca.pem"; }
Path BundlePath(const CertsArgs& args) { return Path(args.dir) / tls::kAuthoritiesFile; }
Path FolderOf(const CertsArgs& args, tls::Role role) { return Path(args.dir) / tls::NameOf(role); }

absl::StatusOr<tls::CertificateInfo> FirstCertificate(const Path& path) {
  KDB_ASSIGN_OR_RETURN(const std::string pem, tls::ReadPemFile(path));
  const auto all = tls::DescribeCertificates(pem);
  if (!all.ok()) return WithContext(path.string(), all.status());
  return all->front();
}

absl::Status SaveBundle(const CertsArgs& args, const std::string& bundle) {
  KDB_RETURN_IF_ERROR(Save(BundlePath(args), bundle, kPublic));
  for (const tls::Role role : tls::kRoles) {
    KDB_RETURN_IF_ERROR(Save(FolderOf(args, role) / tls::kAuthoritiesFile, bundle, kPublic));
  }
  return absl::OkStatus();
}

// The new CA is trusted before it can sign.
absl::Status MakeAuthority(const CertsArgs& args, const std::string& trusted, int64_t now) {
  KDB_ASSIGN_OR_RETURN(const tls::KeyPair ca, tls::NewAuthority("ERaftKDB CA", now));
  KDB_RETURN_IF_ERROR(SaveBundle(args, trusted + ca.certificate));
  return Save(AuthorityPath(args), ca.certificate + ca.key, kSecret);
}

absl::StatusOr<std::string> DomainFor(const CertsArgs& args) {
  const Path earlier = FolderOf(args, tls::Role::kAdmin) / tls::kCertificateFile;
  if (IsAbsent(earlier)) return args.domain.empty() ? kDefaultDomain : args.domain;
  KDB_ASSIGN_OR_RETURN(const tls::CertificateInfo admin, FirstCertificate(earlier));
  KDB_ASSIGN_OR_RETURN(const tls::Identity identity, tls::IdentityOf(admin.uris));
  if (args.domain.empty() || args.domain == identity.domain) return identity.domain;
  return absl::InvalidArgumentError(fmt::format("{} holds domain {}; use another directory for {}",
                                                args.dir, identity.domain, args.domain));
}

// Returns the folders to write, each with its request.
absl::StatusOr<std::vector<std::pair<Path, tls::Request>>> RequestsFor(const CertsArgs& args) {
  KDB_ASSIGN_OR_RETURN(const std::string domain, DomainFor(args));
  KDB_RETURN_IF_ERROR(tls::CheckDomain(domain));
  const std::chrono::seconds lifetime = std::chrono::days(args.days);
  const Path clients = Path(args.dir) / "clients";
  std::vector<std::string> hosts = args.hosts;
  if (hosts.empty() && !IsAbsent(clients / tls::kCertificateFile)) {
    KDB_ASSIGN_OR_RETURN(const auto earlier, FirstCertificate(clients / tls::kCertificateFile));
    hosts = earlier.hosts;
  }
  if (hosts.empty()) hosts = {"localhost", "127.0.0.1", "::1"};
  // It comes first: a bad host must fail before any certificate is replaced.
  std::vector<std::pair<Path, tls::Request>> requests{
      {clients, {.name = "ERaftKDB", .hosts = hosts, .lifetime = lifetime}}};
  for (const tls::Role role : tls::kRoles) {
    requests.emplace_back(FolderOf(args, role),
                          tls::Request{.name = std::string(tls::NameOf(role)),
                                       .uris = {tls::Identity{domain, role}.Uri()},
                                       .lifetime = lifetime});
  }
  return requests;
}

}  // namespace

absl::StatusOr<std::string> IssueCerts(const CertsArgs& args, int64_t now) {
  KDB_ASSIGN_OR_RETURN(const auto requests, RequestsFor(args));
  if (IsAbsent(AuthorityPath(args))) {
    if (!IsAbsent(FolderOf(args, tls::Role::kAdmin) / tls::kCertificateFile)) {
      return absl::FailedPreconditionError(
          fmt::format("{} is missing: restore it, or make a new CA with kdbctl certs add-ca",
                      AuthorityPath(args).string()));
    }
    KDB_RETURN_IF_ERROR(MakeAuthority(args, "", now));
  }
  KDB_ASSIGN_OR_RETURN(const std::string ca, tls::ReadPemFile(AuthorityPath(args)));
  KDB_ASSIGN_OR_RETURN(const std::string bundle, tls::ReadPemFile(BundlePath(args)));
  std::string text;
  for (const auto& [folder, request] : requests) {
    KDB_ASSIGN_OR_RETURN(const tls::KeyPair issued, tls::Issue({ca, ca}, request, now));
    KDB_RETURN_IF_ERROR(Save(folder / tls::kKeyFile, issued.key, kSecret));
    KDB_RETURN_IF_ERROR(Save(folder / tls::kCertificateFile, issued.certificate, kPublic));
    KDB_ASSIGN_OR_RETURN(const auto info, FirstCertificate(folder / tls::kCertificateFile));
    text += fmt::format("{}: {}, until {}\n", folder.string(),
                        fmt::join(info.uris.empty() ? info.hosts : info.uris, ", "),
                        tls::FormatTime(info.not_after));
  }
  KDB_RETURN_IF_ERROR(SaveBundle(args, bundle));
  return text;
}

absl::StatusOr<std::string> AddAuthority(const CertsArgs& args, int64_t now) {
  KDB_ASSIGN_OR_RETURN(const std::string bundle, tls::ReadPemFile(BundlePath(args)));
  KDB_RETURN_IF_ERROR(MakeAuthority(args, bundle, now));
  return "Added a new CA. Give the new ca.crt to all servers and clients, then run kdbctl certs "
         "issue.\n";
}

absl::StatusOr<std::string> DropOldAuthorities(const CertsArgs& args, int64_t now) {
  KDB_ASSIGN_OR_RETURN(const tls::CertificateInfo ca, FirstCertificate(AuthorityPath(args)));
  for (const tls::Role role : tls::kRoles) {
    const Path folder = FolderOf(args, role);
    KDB_ASSIGN_OR_RETURN(tls::Pem pem, tls::ReadDirectory(folder, tls::Use::kCluster));
    pem.authorities = ca.pem;
    if (!tls::Context::Load(pem, {}, now).ok()) {
      return absl::FailedPreconditionError(fmt::format(
          "{} is not valid under the new CA: run kdbctl certs issue first", folder.string()));
    }
  }
  KDB_RETURN_IF_ERROR(SaveBundle(args, ca.pem));
  return "Dropped the older CAs. Give the new ca.crt to all servers and clients.\n";
}

}  // namespace kdb::ctl
