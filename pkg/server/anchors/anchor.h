// An anchor ties a reading of a leader's log time to this machine's clocks. With it, a member can
// tell the next leader how far that log time has come since (kv::LogClock).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "pkg/raftnode/log_time_keeper.h"

namespace kdb::server {

// This machine's clocks at one moment.
struct MachineTime {
  uint64_t boot_id = 0;
  int64_t since_boot_us = 0;  // comparable within one boot only
  int64_t wall_ms = 0;
  friend bool operator==(const MachineTime&, const MachineTime&) = default;
};

// A value. The default is no anchor.
class Anchor {
 public:
  // The term of the leader that the reading came from; 0 without an anchor.
  raft::Term term() const { return term_; }

  // Takes a reading that has just arrived. Ignores one with an impossible time.
  void Renew(const raft::LogTimeReading& reading, const MachineTime& now);
  // Returns the reading plus the time since. After a reboot, only the wall clock's difference tells
  // that time, and the result has term 0. Without an anchor, the result is empty.
  raft::LogTimeReading At(const MachineTime& now) const;

  // The body of the anchor file (FORMAT.md). It has a fixed size.
  std::string Encode() const;
  // nullopt: Encode did not write these bytes.
  static std::optional<Anchor> Decode(std::string_view bytes);

  friend bool operator==(const Anchor&, const Anchor&) = default;

 private:
  // nullopt: the machine has rebooted since the reading.
  std::optional<int64_t> PassedUs(const MachineTime& now) const;

  raft::Term term_ = 0;
  raft::Index index_ = 0;
  int64_t log_time_us_ = 0;
  MachineTime taken_;
};

}  // namespace kdb::server
