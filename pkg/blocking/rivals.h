// The clients of other proxies that wait for one key, and what this proxy reports to those proxies.
// Reports decide only which proxy pops first. A lost or late report never loses an element.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "pkg/base/clock.h"

namespace kdb::blocking {

inline constexpr Clock::Duration kNever = Clock::Duration::max();
// A report names at most this many clients.
inline constexpr size_t kMaxClaims = 16;
// A proxy leaves an element to other proxies for this long, plus their head start.
inline constexpr std::chrono::milliseconds kYieldFor{20};
// Reports can renew that wait. A client may have other keys, so it tries after this long anyway.
inline constexpr std::chrono::milliseconds kLongestYield{250};
// Clients whose ages differ by less are equals. This saves hand-overs at high rates.
inline constexpr std::chrono::milliseconds kSameAge{1};
// A silent proxy is forgotten after the first time if it has no clients. A queue without clients is
// kept for the second time if other proxies have some.
inline constexpr std::chrono::seconds kIdleRivalMemory{5};
inline constexpr std::chrono::seconds kClaimMemory{60};
// The least time between two reports with the reason kPassed, for one queue.
inline constexpr std::chrono::seconds kPassedEvery{1};

// A client's place in the order of all proxies.
struct Claim {
  uint64_t ticket = 0;      // counts up in each proxy
  Clock::Duration since{};  // on this proxy's monotonic clock
};

struct Report {
  // The values are part of the format in reports.h.
  enum class Reason : uint8_t {
    kChange = 0,
    kFirst = 1,   // proxies with clients for the key must answer
    kPassed = 2,  // another client took an element; proxies without the queue must open it
  };
  Reason reason = Reason::kChange;
  uint64_t empty_tries = 0;        // counts the tries that have found the key empty
  std::vector<Claim> claims = {};  // oldest first
};

struct Reporter {
  uint64_t proxy = 0;
  uint64_t sequence = 0;  // counts its messages
  Clock::Duration head_start{};
};

// Not thread-safe. It has no clock and does no I/O.
class Rivals {
 public:
  void OnReport(const Reporter& from, Report report, Clock::Duration now);
  // A push or a signal brings an element.
  void OnElement();
  void OnTryBegan() { idle_since_ = kNever; }
  // A try of this proxy has found the key empty. `passed`: it was sent for a signalled element.
  void OnEmpty(bool passed, Clock::Duration now);
  // A client of this proxy has got an element.
  void OnServed(Clock::Duration now);

  // Whether `claim` has to wait for an older client of another proxy.
  bool Precede(const Claim& claim, Clock::Duration now) const;
  // A client waits for the rivals from now on. Returns when that wait ends.
  Clock::Duration Yield(Clock::Duration now);
  // Sets one element aside for each older client that has none. Returns how many, at most
  // `elements`.
  size_t Reserve(const Claim& claim, size_t elements);
  bool has_reservations() const;

  // False: TakeReport has nothing to return.
  bool shared() const { return !rivals_.empty() || reason_ != Report::Reason::kChange; }
  // `claims` are those of this proxy. Returns nothing if no other proxy needs a report.
  std::optional<Report> TakeReport(std::vector<Claim> claims, Clock::Duration now);
  // The time until which the queue is worth keeping without clients.
  Clock::Duration remembered_until() const;

 private:
  struct Rival {
    Reporter from;
    Report report = {};
    Clock::Duration heard_at{};
    uint64_t reserved = 0;  // claims up to this ticket have an element set aside
  };

  // The key was empty, so the next element gets the whole wait again.
  void StartOver();
  Clock::Duration YieldEnd() const;

  std::vector<Rival> rivals_;
  // After a whole wait the key has a backlog or a rival has failed. Then no client waits for rivals
  // until some proxy finds the key empty.
  Clock::Duration yields_since_ = kNever;
  Clock::Duration idle_since_ = kNever;  // the first wait since the last try of this proxy
  bool has_element_ = false;             // one has come since the key was empty

  uint64_t empty_tries_ = 0;
  Report sent_;
  Report::Reason reason_ = Report::Reason::kChange;  // of the next report
  bool introduced_ = false;
  bool owes_answer_ = false;
  Clock::Duration next_passed_at_{};
};

}  // namespace kdb::blocking
