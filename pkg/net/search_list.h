// The full names that a host name may stand for, as /etc/resolv.conf defines them.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace kdb::net {

struct SearchList {
  // `text` is that of /etc/resolv.conf. If it has no list, the domain of `own_host` is the list.
  static SearchList Parse(std::string_view text, std::string_view own_host);

  // The names to ask for, in order and without a final dot.
  std::vector<std::string> FullNames(const std::string& host) const;

  std::vector<std::string> domains;
  int ndots = 1;  // a host with fewer dots is tried in the domains first
};

}  // namespace kdb::net
