// The state that CLIENT TRACKING and CLIENT CACHING give to a connection.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace kdb::proxy {

// Limits for the prefixes of one client.
inline constexpr size_t kMaxTrackingPrefixes = 256;
inline constexpr size_t kMaxTrackingPrefixBytes = 16 << 10;  // all together

struct TrackingOptions {
  bool on = false;
  bool broadcast = false;
  bool opt_in = false;
  bool opt_out = false;
  bool no_loop = false;
  uint64_t redirect = 0;                   // the client that gets the invalidations; 0: this one
  std::vector<std::string> prefixes = {};  // sorted; BCAST alone has the empty one
  bool caching = false;                    // CLIENT CACHING applies to the next command
  bool redirect_broken = false;

  int64_t shown_redirect() const { return on ? static_cast<int64_t>(redirect) : -1; }
};

}  // namespace kdb::proxy
