// Names the kind of processor. INCRBYFLOAT computes with long double, which differs between kinds.
#pragma once

#include <sys/utsname.h>

#include <string>

namespace kdb {

// Returns "x86_64" or "aarch64", for example.
inline std::string Architecture() {
  utsname names{};
  return ::uname(&names) == 0 ? names.machine : "unknown";
}

}  // namespace kdb
