// Which users each serving proxy enforces, and which revocations a proxy still lacks. Only meta's
// leader has this, and only in memory.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "pkg/base/clock.h"
#include "pkg/base/mutex.h"
#include "proto/meta.pb.h"

namespace kdb::meta {

// Thread-safe.
class UserConfirmations {
 public:
  static constexpr size_t kMaxRevocations = 2048;  // beyond that, the oldest is forgotten
  static constexpr int kMaxNamedProxies = 8;       // in a reply
  static constexpr size_t kMaxText = 128;          // bytes of a proxy's name or address

  // `clock` outlives the object.
  explicit UserConfirmations(const Clock& clock) : clock_(clock) {}

  // Returns a number for a proxy's new stream. The proxy's newest stream is the one that counts.
  uint64_t OpenStream();
  // Returns whether the proxy has advanced.
  bool Record(uint64_t stream, const metapb::ConfirmUsersRequest& request);
  void CloseStream(uint64_t stream);

  // Returns when the last message came from any proxy that lacks this version of the catalog, or
  // nothing if all have it.
  std::optional<SteadyTime> LastHeardBelow(uint64_t version);

  // The user has lost a right, and the catalog of this version has the change.
  void NoteRevocation(const std::string& user, uint64_t version);
  // Sets `unconfirmed` and `late_proxies`, without the users in `except`.
  void Fill(metapb::UsersReply& reply, const std::set<std::string>& except = {});

 private:
  struct Proxy {
    uint64_t stream = 0;
    uint64_t version = 0;
    std::string address;
    SteadyTime heard;
  };

  const Clock& clock_;

  Mutex mu_;
  uint64_t streams_ ABSL_GUARDED_BY(mu_) = 0;
  std::map<std::string, Proxy> proxies_ ABSL_GUARDED_BY(mu_);         // by name
  std::map<std::string, uint64_t> revocations_ ABSL_GUARDED_BY(mu_);  // their versions, by user
};

}  // namespace kdb::meta
