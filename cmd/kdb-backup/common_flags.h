// The flags that several commands of kdb-backup share. Only main.cc compiles this file, because
// each source with CLI11 takes long to compile.
#pragma once

#include <algorithm>
#include <iostream>
#include <string>
#include <vector>

#include "cmd/kdb-backup/login.h"
#include "pkg/base/text.h"
#include "pkg/config/command_line.h"
#include "pkg/migrate/follow/url.h"
#include "pkg/tls/files.h"

namespace kdb {

// An unset shell variable must not choose the newest moment, or all keys.
inline std::string RefuseBlank(const std::string& value) {
  return Trim(value).empty() ? "the value is empty" : "";
}

inline void AddDatabases(CLI::App& verb, std::vector<std::string>& databases) {
  verb.add_option("--db", databases,
                  "Only these databases, such as 3 or 0,3; 3=5 puts the keys of 3 into 5. Leaves "
                  "out function libraries")
      ->type_name("LIST")
      ->delimiter(',')
      ->allow_extra_args(false)
      ->check(RefuseBlank);
}

// The caller adds the flag of the certificate's key, because undo's --key names a Redis key.
inline void AddProxyLogin(CLI::App& verb, Login& login) {
  verb.add_option("--user", login.user, "The user to log in as")
      ->type_name("NAME")
      ->envname("KDB_USER");
  verb.add_option("--password", login.password, "The proxy's password")
      ->type_name("PASSWORD")
      ->envname("KDB_PASSWORD");
  verb.add_flag_callback(
      "--password-stdin",
      [&login] {
        std::getline(std::cin, login.password);
        if (login.password.ends_with('\r')) login.password.pop_back();
        if (!login.password.empty()) return;
        throw CLI::ValidationError(
            "--password-stdin: standard input has no password; kubectl exec and docker need -i");
      },
      "Read that password from the first line of standard input");
  verb.add_flag("--tls", login.tls, "Use TLS; --cacert and --cert imply it");
  verb.add_option("--cacert", login.tls_files.authorities,
                  "File with the CAs of the proxy's certificate (default: the system's)")
      ->type_name("FILE")
      ->envname("KDB_CACERT");
  verb.add_option("--cert", login.tls_files.certificate, "File with a client certificate")
      ->type_name("FILE");
}

// A shell has its CA for the proxies, and redis:// is the way to reach a plain Redis from there.
inline void DropCaOfEnvironment(const CLI::App& verb, const std::string& ca_flag,
                                const std::string& server, tls::ClientFiles& files) {
  const absl::StatusOr<migrate::follow::Url> url = migrate::follow::ParseUrl(server);
  const bool is_typed = std::ranges::count(verb.parse_order(), verb.get_option(ca_flag)) > 0;
  if (url.ok() && url->is_plain && !is_typed) files.authorities.clear();
}

}  // namespace kdb
