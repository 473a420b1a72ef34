#include "pkg/ctl/standalone/image_variables.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <filesystem>
#include <optional>
#include <string_view>
#include <system_error>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "pkg/base/damage.h"
#include "pkg/base/status.h"
#include "pkg/ctl/printable.h"

namespace kdb::ctl {
namespace {

// Those images read these files without an argument, and users mount theirs there.
constexpr const char* kImageConfigFiles[] = {"/redis-stack.conf",
                                             "/opt/bitnami/redis/etc/redis.conf",
                                             "/opt/bitnami/redis/mounted-etc/redis.conf",
                                             "/opt/bitnami/redis/mounted-etc/overrides.conf",
                                             "/opt/bitnami/valkey/etc/valkey.conf",
                                             "/opt/bitnami/valkey/mounted-etc/valkey.conf",
                                             "/opt/bitnami/valkey/mounted-etc/overrides.conf"};

// Returns the name after its prefix. Empty: it is another program's variable.
std::string_view SettingOfVariable(std::string_view name) {
  for (const std::string_view prefix : {"REDIS_", "VALKEY_"}) {
    if (name.starts_with(prefix)) return name.substr(prefix.size());
  }
  return {};
}

bool MeansYes(const std::string& value) {
  bool yes = false;
  return absl::SimpleAtob(value, &yes) && yes;
}

absl::Status CheckSupported(std::string_view setting, const std::string& value) {
  const std::string lower = absl::AsciiStrToLower(value);
  std::string_view cure;
  if (setting == "TLS_ENABLED" && MeansYes(value)) {
    cure = "for TLS, use --proxy-flag=--client-tls-dir=DIR";
  } else if (setting == "REPLICATION_MODE" && lower != "master" && lower != "primary") {
    cure = "for replicas, run a cluster";
  } else if (setting == "ACLFILE") {
    cure = "create users with ACL SETUSER, which is durable";
  }
  if (cure.empty()) return absl::OkStatus();
  return absl::InvalidArgumentError(fmt::format("it is not supported: {}", cure));
}

// None: the variable is not obeyed.
absl::StatusOr<std::optional<std::vector<Directive>>> DirectivesOfVariable(
    std::string_view setting, const std::string& value) {
  using Directives = std::vector<Directive>;
  KDB_RETURN_IF_ERROR(CheckSupported(setting, value));
  if (setting == "PORT_NUMBER") return Directives{{.name = "port", .values = {value}}};
  if (setting == "DATA_DIR") return Directives{{.name = "dir", .values = {value}}};
  if (setting == "OVERRIDES_FILE") return Directives{{.name = "include", .values = {value}}};
  if (setting == "DISABLE_COMMANDS") {
    return Directives{{.name = "disable-commands", .values = {value}}};
  }
  if (setting == "ALLOW_REMOTE_CONNECTIONS") {
    return Directives{{.name = "bind", .values = {MeansYes(value) ? "*" : "127.0.0.1"}}};
  }
  if (setting != "ARGS" && setting != "EXTRA_FLAGS") return std::nullopt;
  KDB_ASSIGN_OR_RETURN(const std::vector<std::string> words, WordsOfLine(value));
  KDB_ASSIGN_OR_RETURN(Directives directives, DirectivesOfArguments(words));
  return directives;
}

bool IsPasswordSetting(std::string_view setting) {
  return setting == "PASSWORD" || setting == "PASSWORD_FILE";
}

}  // namespace

absl::StatusOr<std::vector<Directive>> DirectivesOfImage(const Variables& variables,
                                                         std::vector<std::string>* notes) {
  std::vector<Directive> all;
  for (const char* path : kImageConfigFiles) {
    if (std::error_code unknown; std::filesystem::exists(path, unknown) || unknown) {
      all.push_back({.name = "include", .values = {path}});
    }
  }
  std::vector<std::string> unread;
  for (const auto& [name, value] : variables) {
    const std::string_view setting = SettingOfVariable(name);
    if (setting.empty() || value.empty() || IsPasswordSetting(setting)) continue;
    auto directives = DirectivesOfVariable(setting, value);
    if (!directives.ok()) return WithContext(name, directives.status());
    if (!directives->has_value()) unread.push_back(Printable(name));
    for (Directive& directive : directives->value_or(std::vector<Directive>())) {
      directive.origin = name;
      all.push_back(std::move(directive));
    }
  }
  if (!unread.empty()) notes->push_back(fmt::format("not read: {}", fmt::join(unread, ", ")));
  return all;
}

void ApplyImagePassword(const Variables& variables, StandaloneOptions* options) {
  const std::string own = VariableOf(variables, "KDB_PASSWORD");
  const std::string own_file = VariableOf(variables, "KDB_PASSWORD_FILE");
  for (const auto& [name, value] : variables) {
    const std::string_view setting = SettingOfVariable(name);
    if (value.empty() || !IsPasswordSetting(setting)) continue;
    std::string& target = setting == "PASSWORD" ? options->password : options->password_file;
    if (own.empty() && own_file.empty() && options->password.empty() &&
        options->password_file.empty() && !options->HasProxyFlag("--password-file")) {
      target = value;
      options->notes.push_back(fmt::format("the password comes from {}", name));
    } else if (value != target && value != own && value != own_file) {
      options->notes.push_back(
          fmt::format("{} is not read, because another setting gives the password", name));
    }
  }
}

}  // namespace kdb::ctl
