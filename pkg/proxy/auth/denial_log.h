// What this proxy has denied: ACL LOG, a metric, and a few lines in the process's log.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/acl/selector.h"
#include "pkg/base/clock.h"
#include "pkg/base/mutex.h"
#include "pkg/obs/limited_log.h"
#include "pkg/obs/metrics.h"

namespace kdb::proxy {

// Thread-safe.
class DenialLog {
 public:
  static constexpr size_t kMaxEntries = 128;
  static constexpr size_t kMaxTextBytes = 256;  // of a user's name, a key or a channel

  enum class Reason : uint8_t { kAuth, kCommand, kKey, kChannel, kDatabase };
  struct Event {
    Reason reason = Reason::kAuth;
    std::string_view context;  // a literal: "toplevel", "multi" or "lua"
    std::string object;        // the command, key, channel or database
    std::string user;
    std::string client;  // as CLIENT INFO describes it
  };
  // Equal events that are less than a minute apart share an entry.
  struct Entry {
    Event event;
    int64_t id = 0;
    int64_t count = 0;
    int64_t created_ms = 0;
    int64_t updated_ms = 0;
  };

  // `clock` and `metrics` outlive it.
  DenialLog(const Clock& clock, obs::Registry& metrics, obs::Logger logger);

  static std::string_view NameOf(Reason reason);
  static Reason ReasonOf(acl::Denial::Reason reason);
  // The event of a denied command, without its user and client.
  static Event EventOf(acl::Denial denial, const redis::Command& command, acl::Args args,
                       std::string_view context);

  void Add(Event event);
  // The newest comes first.
  std::vector<Entry> Newest(size_t count) const;
  void Reset();

 private:
  const Clock& clock_;
  obs::LimitedLog log_;
  std::array<obs::Counter*, 5> counters_{};  // by Reason

  mutable Mutex mu_;
  std::deque<Entry> entries_ ABSL_GUARDED_BY(mu_);
  int64_t next_id_ ABSL_GUARDED_BY(mu_) = 0;
};

}  // namespace kdb::proxy
