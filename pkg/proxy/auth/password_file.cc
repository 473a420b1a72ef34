#include "pkg/proxy/auth/password_file.h"

#include <fmt/format.h>

#include <algorithm>
#include <fstream>
#include <sstream>
#include <utility>

#include "pkg/acl/user.h"
#include "pkg/base/damage.h"
#include "pkg/base/password_lines.h"
#include "pkg/base/text.h"

namespace kdb::proxy {
namespace {

// In time that does not depend on where they differ.
bool SameSecret(std::string_view given, std::string_view valid) {
  unsigned difference = given.size() == valid.size() ? 0 : 1;
  for (size_t i = 0; i < valid.size(); ++i) {
    unsigned char other = i < given.size() ? static_cast<unsigned char>(given[i]) : 0;
    difference |= static_cast<unsigned char>(valid[i]) ^ other;
  }
  return difference == 0;
}

std::string PasswordFileContent(const std::string& path) {
  std::ostringstream content;
  content << std::ifstream(path, std::ios::binary).rdbuf();
  return std::move(content).str();
}

}  // namespace

Passwords::Passwords(std::string path, obs::Logger logger, std::string extra_path)
    : path_(std::move(path)), extra_path_(std::move(extra_path)), logger_(std::move(logger)) {}

Passwords::Contents Passwords::Read() const {
  return {PasswordFileContent(path_), PasswordFileContent(extra_path_)};
}

absl::Status Passwords::Reload() { return required() ? Load(Read()) : absl::OkStatus(); }

absl::Status Passwords::Load(const Contents& contents) {
  const std::string name = fmt::format("password file {}", path_);
  if (contents.main.empty()) {
    return absl::InvalidArgumentError(name + ": cannot be read, or is empty");
  }
  absl::StatusOr<PasswordLines> lines = ParsePasswordLines(contents.main);
  if (!lines.ok()) return WithContext(name, lines.status());
  const absl::StatusOr<PasswordLines> extra = ParsePasswordLines(contents.extra);
  const PasswordLines more = extra.value_or(PasswordLines());
  for (const std::string& password : more.passwords) {
    if (std::ranges::count(lines->passwords, password) == 0) lines->passwords.push_back(password);
  }
  {
    MutexLock lock(mu_);
    if (std::exchange(loaded_, contents) == contents) return absl::OkStatus();
    valid_ = lines->passwords;
  }
  const size_t count = lines->passwords.size();
  logger_->info("{} was loaded: {} password{}", name, count, count == 1 ? "" : "s");
  if (!lines->ignored.empty()) logger_->warn("{}: {}", name, lines->ignored);
  const std::string problem = extra.ok() ? more.ignored : std::string(extra.status().message());
  if (!contents.extra.empty() && !problem.empty()) {
    logger_->warn("password file {}: {}", extra_path_, problem);
  }
  if (!IsUtf8(contents.main)) {
    logger_->warn(
        "{} is not in UTF-8, but most clients send passwords in UTF-8: save it as UTF-8 if a "
        "password with non-ASCII characters is refused",
        name);
  }
  return absl::OkStatus();
}

void Passwords::Check() {
  if (!required()) return;
  const Contents contents = Read();
  {
    MutexLock lock(mu_);
    if (std::exchange(checked_, contents) != contents) return;
  }
  std::string error(Load(contents).message());
  MutexLock lock(mu_);
  if (error == logged_error_) return;
  if (error.empty()) {
    logger_->info("password file {} is readable again", path_);
  } else {
    logger_->error("{}; keeping the current passwords", error);
  }
  logged_error_ = std::move(error);
}

std::vector<std::string> Passwords::Hashes() const {
  std::vector<std::string> hashes;
  MutexLock lock(mu_);
  for (const std::string& valid : valid_) {
    hashes.push_back(acl::HashPassword(valid));
    if (TrimEnd(valid) != valid) hashes.push_back(acl::HashPassword(TrimEnd(valid)));
  }
  return hashes;
}

bool Passwords::Accepts(std::string_view password) const {
  MutexLock lock(mu_);
  bool accepted = false;
  for (const std::string& valid : valid_) {
    accepted |= SameSecret(password, valid);
    accepted |= SameSecret(password, TrimEnd(valid));
  }
  return accepted;
}

}  // namespace kdb::proxy
