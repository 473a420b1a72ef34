#include "pkg/migrate/password_file.h"

#include <fmt/format.h>

#include <cerrno>
#include <filesystem>
#include <fstream>
#include <system_error>

#include "pkg/base/password_lines.h"

namespace kdb::migrate {

absl::StatusOr<std::string> ReadPasswordFile(const std::string& path) {
  constexpr size_t kMaxPasswordFileBytes = 64 << 10;
  const auto refuse = [&path](const std::string& why) {
    return absl::InvalidArgumentError(fmt::format("{}: {}", path, why));
  };
  std::error_code error;
  if (!std::filesystem::is_regular_file(path, error)) {
    return refuse(error ? error.message() : "give a regular file, which each login reads again");
  }
  std::ifstream file(path, std::ios::binary);
  if (!file) return refuse(std::generic_category().message(errno));
  std::string content(kMaxPasswordFileBytes + 1, '\0');
  content.resize(file.read(content.data(), std::ssize(content)).gcount());
  if (content.size() > kMaxPasswordFileBytes) return refuse("the file is too large for a password");
  const absl::StatusOr<PasswordLines> lines = ParsePasswordLines(content);
  if (!lines.ok()) return refuse(std::string(lines.status().message()));
  if (lines->passwords.size() > 1) return refuse("the file must have only one password");
  return lines->passwords.front();
}

}  // namespace kdb::migrate
