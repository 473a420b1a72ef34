// Carries the reports of rivals.h between proxies, as signals on one channel. Brokers only relay
// them.
//
//   message  version (1 byte: 1), proxy (8 bytes), sequence, time of sending, head start, report...
//   report   queue's name (with its length), reason (1 byte), empty tries, claims, (ticket, age)...
//
// Other numbers are varints, and times are in microseconds. Only the sender reads the time of
// sending, so the proxies' clocks need not agree.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "pkg/blocking/rivals.h"
#include "pkg/pubsub/receiver.h"

namespace kdb::blocking {

inline constexpr std::string_view kReportsSignal = "blocked clients";
// A longer round trip to the broker earns no further head start.
inline constexpr std::chrono::milliseconds kLongestRoundTrip{100};

// Not thread-safe.
class Reports {
 public:
  using Visit = absl::FunctionRef<void(const std::string& queue, const Reporter&, Report)>;

  // `uplink` outlives it, and `receiver` is the waiters' number there. `proxy` is unique.
  Reports(pubsub::Uplink& uplink, size_t receiver, uint64_t proxy)
      : uplink_(uplink), receiver_(receiver), proxy_(proxy) {}

  // Returns the claim of a client that blocks now. The first call subscribes to the reports.
  Claim NewClaim(Clock::Duration now);
  // Flush sends the report, unless the message is full before.
  void Add(std::string_view queue, const Report& report, Clock::Duration now);
  void Flush();
  // Visits the reports in another proxy's message, up to the first one that it cannot read.
  void Receive(std::string_view message, Clock::Duration now, Visit visit);

 private:
  // A distant client loses about two round trips between its element and its next report.
  Clock::Duration head_start() const { return 2 * round_trip_; }
  void NoteRoundTrip(Clock::Duration sample);

  pubsub::Uplink& uplink_;
  const size_t receiver_;
  const uint64_t proxy_;
  Claim last_claim_ = {0, Clock::Duration::min()};
  uint64_t sequence_ = 0;
  Clock::Duration round_trip_{};  // of this proxy's messages, which the broker also sends back
  std::string message_;           // not sent yet
};

}  // namespace kdb::blocking
