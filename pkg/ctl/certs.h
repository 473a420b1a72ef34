// kdbctl certs: keeps a CA in a directory, and issues the directories that servers read.
//
//   DIR/authority/ca.pem           certificate and key of the CA that signs
//   DIR/ca.crt                     all CAs that are trusted
//   DIR/ROLE                       for tls-dir: kv, meta, proxy, admin and backup
//   DIR/clients                    for client-tls-dir
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace kdb::ctl {

struct CertsArgs {
  std::string dir;
  std::string domain;  // empty: that of earlier certificates, or "eraftkdb"
  std::vector<std::string>
      hosts;  // empty: those of the earlier certificate for clients, or loopback
  uint64_t days = 365;
};

// Each returns the text to print, and can be repeated after a crash. `now` is in seconds since the
// Unix epoch.

// Makes the CA if there is none, and issues all certificates anew.
absl::StatusOr<std::string> IssueCerts(const CertsArgs& args, int64_t now);
// Makes a new CA that is trusted beside the old one, and signs from the next IssueCerts on.
absl::StatusOr<std::string> AddAuthority(const CertsArgs& args, int64_t now);
// Stops trusting older CAs. Returns FAILED_PRECONDITION while a certificate still needs one.
absl::StatusOr<std::string> DropOldAuthorities(const CertsArgs& args, int64_t now);

}  // namespace kdb::ctl
