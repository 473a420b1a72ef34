// Notices that a channel's name has moved. gRPC keeps a working connection whatever DNS says, so a
// channel that connected while DNS was late would stay with the next owner of the old address.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>

#include "pkg/net/dns_client.h"

namespace kdb::rpc {

// The process's resolver, which tests replace.
struct WatchedNames {
  std::function<void(const std::string&)> refresh = net::RefreshName;
  std::function<uint64_t(const std::string&)> moves = net::MovesOf;
};

// Not thread-safe. No call waits for a name server.
class NameWatch {
 public:
  using Time = std::chrono::steady_clock::time_point;

  // `address` is "host:port". An IP address never moves.
  NameWatch(const std::string& address, Time now, WatchedNames names = {});

  // The channel may have reached another server, so look-ups become frequent again.
  void Doubt(Time now) { doubted_at_ = now; }
  // Whether the name has lost an address since the watch began. Starts a look-up if one is due.
  bool HasMoved(Time now);

 private:
  WatchedNames names_;
  std::string host_;  // empty: no name
  uint64_t moves_ = 0;
  Time doubted_at_;
  Time asked_at_;
};

}  // namespace kdb::rpc
