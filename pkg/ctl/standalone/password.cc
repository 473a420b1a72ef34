#include "pkg/ctl/standalone/password.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <string_view>
#include <utility>

#include "pkg/acl/default_user.h"
#include "pkg/acl/user.h"
#include "pkg/base/damage.h"
#include "pkg/base/password_lines.h"
#include "pkg/base/status.h"
#include "pkg/base/text.h"
#include "pkg/ctl/printable.h"
#include "pkg/ctl/standalone/small_file.h"
#include "pkg/env/errno_status.h"
#include "pkg/rpc/edit_users.h"

namespace kdb::ctl {
namespace {

constexpr size_t kMaxPasswordFileKib = 64;

struct PasswordSource {
  std::string name;
  std::string value;
  bool is_file = false;
};

absl::StatusOr<PasswordLines> PasswordsOf(const PasswordSource& source) {
  std::string content = source.value;
  if (source.is_file) {
    KDB_ASSIGN_OR_RETURN(content, ReadSmallFile(source.value, kMaxPasswordFileKib));
  }
  const auto has_text = [](std::string_view line) { return !Trim(line).empty(); };
  if (!source.is_file && std::ranges::count_if(LinesOf(content), has_text) > 1) {
    return absl::InvalidArgumentError("it has several lines; use a password without a line break");
  }
  return ParsePasswordLines(content);
}

}  // namespace

absl::StatusOr<std::vector<std::string>> ChoosePasswords(const StandaloneOptions& options,
                                                         const Variables& variables,
                                                         std::vector<std::string>* warnings) {
  const PasswordSource sources[] = {
      {"--requirepass", options.password, false},
      {"--password-file", options.password_file, true},
      {"KDB_PASSWORD", VariableOf(variables, "KDB_PASSWORD"), false},
      {"KDB_PASSWORD_FILE", VariableOf(variables, "KDB_PASSWORD_FILE"), true}};
  std::vector<std::string> chosen;
  std::string chosen_from;
  for (const PasswordSource& source : sources) {
    if (source.value.empty()) continue;
    // A value without a slash may be a password in the wrong setting.
    const bool show = source.is_file && source.value.find('/') != std::string::npos;
    const std::string name = show ? source.name + " " + Printable(source.value) : source.name;
    absl::StatusOr<PasswordLines> lines = PasswordsOf(source);
    if (!lines.ok()) return WithContext(name, lines.status());
    if (!lines->ignored.empty()) warnings->push_back(name + ": " + lines->ignored);
    if (!chosen.empty() && chosen != lines->passwords) {
      return absl::InvalidArgumentError(fmt::format(
          "{} and {} give different passwords: remove one of them", chosen_from, source.name));
    }
    chosen = std::move(lines->passwords);
    chosen_from = source.name;
  }
  return chosen;
}

std::string UnreadPasswordVariable(const Variables& variables) {
  for (const auto& [name, value] : variables) {
    if (!name.starts_with("REDIS") && !name.starts_with("VALKEY") && !name.starts_with("KEYDB") &&
        !name.starts_with("DFLY"))
      continue;
    const bool secret = name.ends_with("PASSWORD") || name.ends_with("PASSWORD_FILE") ||
                        name.ends_with("PASS") || name.ends_with("requirepass") ||
                        value.find("requirepass") != value.npos;
    if (secret && !value.empty()) return Printable(name);
  }
  return "";
}

std::string NoPasswordWarning(const Variables& variables, bool loopback_only) {
  const std::string unread = UnreadPasswordVariable(variables);
  return fmt::format("no password{}: {} can read and change all data; set KDB_PASSWORD",
                     unread.empty() ? "" : " (" + unread + " is not read)",
                     loopback_only ? "every user of this machine" : "anyone who reaches the port");
}

absl::StatusOr<std::string> CheckDefaultUser(const metapb::UsersReply& users, bool has_password,
                                             const std::string& meta_address) {
  const catalog::User* stored = rpc::FindUser(users, acl::kDefaultUser);
  if (stored == nullptr) return std::string();
  KDB_ASSIGN_OR_RETURN(const acl::User user,
                       acl::User::Parse(stored->rules(), acl::Source::kStored));
  if (user.enabled() && acl::UsesPasswordFile(stored->name(), user, /*declared=*/false)) {
    return std::string();
  }
  const std::string cure = fmt::format("kdbctl --meta {} user delete default", meta_address);
  const bool open = user.enabled() && user.nopass();
  if (open && has_password) {
    return absl::FailedPreconditionError(
        fmt::format("the password would be ignored, because ACL SETUSER gave the user default "
                    "nopass: start once without a password, and run {}",
                    cure));
  }
  if (open) return std::string("no password: ACL SETUSER gave the user default nopass");
  if (!has_password) {
    return fmt::format(
        "the user default keeps the rules and passwords of ACL SETUSER; to undo "
        "that, run {}",
        cure);
  }
  return fmt::format(
      "the given password is ignored, because ACL SETUSER has redefined the user default; to undo "
      "that, run {}",
      cure);
}

absl::StatusOr<std::string> SharePasswords(const std::vector<std::string>& passwords) {
  const int fd = ::memfd_create("passwords", 0);
  if (fd < 0) return ErrnoStatus(errno, "memfd_create", "passwords");
  const std::string text = fmt::format("{}\n", fmt::join(passwords, "\n"));
  if (::write(fd, text.data(), text.size()) != static_cast<ssize_t>(text.size())) {
    return ErrnoStatus(errno, "write", "passwords");
  }
  return fmt::format("/proc/self/fd/{}", fd);
}

}  // namespace kdb::ctl
