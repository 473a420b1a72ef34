#include "pkg/proxy/auth/password_file.h"

#include <fmt/format.h>

#include <algorithm>
#include <fstream>
#include <sstream>
#include <utility>

#include "pkg/acl/user.h"
#include "pkg/base/damage.h"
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

// The lines that have more than blanks.
std::vector<std::string> PasswordsIn(std::string_view text) {
  std::vector<std::string> passwords;
  for (std::string_view line : LinesOf(text)) {
    if (!Trim(line).empty()) passwords.emplace_back(line);
  }
  return passwords;
}

void AddExtraPasswords(const std::string& path, std::vector<std::string>* passwords) {
  std::ostringstream content;
  if (!path.empty()) content << std::ifstream(path, std::ios::binary).rdbuf();
  for (std::string& extra : PasswordsIn(TextOf(content.view()).value_or(""))) {
    if (std::ranges::count(*passwords, extra) == 0) passwords->push_back(std::move(extra));
  }
}

}  // namespace

Passwords::Passwords(std::string path, obs::Logger logger, std::string extra_path)
    : path_(std::move(path)), extra_path_(std::move(extra_path)), logger_(std::move(logger)) {}

absl::Status Passwords::Reload() {
  if (path_.empty()) return absl::OkStatus();
  std::ifstream in(path_, std::ios::binary);
  std::ostringstream content;
  if (!in || !(content << in.rdbuf())) {
    return absl::InvalidArgumentError(
        fmt::format("password file {}: cannot be read, or is empty", path_));
  }
  const absl::StatusOr<std::string_view> text = TextOf(content.view());
  if (!text.ok()) return WithContext(fmt::format("password file {}", path_), text.status());
  std::vector<std::string> valid = PasswordsIn(*text);
  if (valid.empty()) {
    return absl::InvalidArgumentError(fmt::format("password file {}: has no password", path_));
  }
  AddExtraPasswords(extra_path_, &valid);
  MutexLock lock(mu_);
  if (valid == valid_) return absl::OkStatus();
  const bool first = valid_.empty();
  valid_ = std::move(valid);
  if (!IsUtf8(*text)) {
    logger_->warn(
        "password file {} is not in UTF-8, but most clients send passwords in UTF-8: save it as "
        "UTF-8 if a password with non-ASCII characters is refused",
        path_);
  }
  if (!first) logger_->info("password file {} was reloaded: {} passwords", path_, valid_.size());
  return absl::OkStatus();
}

void Passwords::Check() {
  std::string error(Reload().message());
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
