// Which proxies serve, which users each of them enforces, and which revocations a proxy still
// lacks. Only meta's leader has this, and only in memory.
//
// A proxy serves while it has a stream to this leader or to the leader of a shard group. It can run
// no command without the latter. So a proxy that is cut off from meta still counts, and a killed
// one is gone with the next reports.
#pragma once

#include <chrono>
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
  static constexpr size_t kMaxUsers = 2048;   // beyond that, the oldest change is forgotten
  static constexpr int kMaxNamedProxies = 8;  // in a reply
  static constexpr size_t kMaxText = 128;     // bytes of a proxy's name or address
  // An older message of a proxy, or an older report, no longer shows that a proxy serves.
  static constexpr std::chrono::seconds kFresh{10};

  // `clock` outlives the object.
  explicit UserConfirmations(const Clock& clock) : clock_(clock) {}

  // Returns a number for a proxy's new stream. The proxy's newest stream is the one that counts.
  uint64_t OpenStream();
  // Returns whether the proxy has advanced.
  bool Record(uint64_t stream, const metapb::ConfirmUsersRequest& request);
  void CloseStream(uint64_t stream);
  // Takes the proxies of a group's leader. It ignores a report of an older term than the last.
  void Record(const metapb::ReportRequest& report);

  // Returns the newest `heard` of the proxies that lack this version of the catalog, or nothing if
  // all have it.
  std::optional<SteadyTime> LastHeardBelow(uint64_t version);

  // The user's change in this version of the catalog has only granted.
  void NoteGrant(const std::string& user, uint64_t version);
  // The catalog of this version has the user's last change. That counts as a revocation, unless it
  // was noted as a grant.
  void NoteChange(const std::string& user, uint64_t version);
  // Sets `unconfirmed` and `late_proxies`, without the users in `except`.
  void Fill(metapb::UsersReply& reply, const std::set<std::string>& except = {});

 private:
  struct Proxy {
    uint64_t stream = 0;
    bool open = false;     // that stream
    uint64_t version = 0;  // 0: only groups know of it
    std::string address;
    SteadyTime heard;  // its last message, the end of its stream, or the first report that named it
  };
  struct Group {
    uint64_t term = 0;
    SteadyTime heard;
    std::set<std::string> proxies;
  };
  // The versions of a user's last changes of each kind.
  struct Changes {
    uint64_t grant = 0;
    uint64_t revocation = 0;
  };

  void ForgetStoppedLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  Changes& ChangesLocked(const std::string& user) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  const Clock& clock_;

  Mutex mu_;
  uint64_t streams_ ABSL_GUARDED_BY(mu_) = 0;
  std::map<std::string, Proxy> proxies_ ABSL_GUARDED_BY(mu_);    // by name
  std::map<uint64_t, Group> groups_ ABSL_GUARDED_BY(mu_);        // by gid
  std::map<std::string, Changes> changes_ ABSL_GUARDED_BY(mu_);  // by user
};

}  // namespace kdb::meta
