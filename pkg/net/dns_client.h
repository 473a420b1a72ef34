// One resolver serves the whole process, because the limit on queries is for a process. Event
// loops reach it through NewDnsClient (name_client.h), and gRPC through a relay (name_relay.h).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace kdb::net {

// The IP addresses that /etc/hosts lists for it. Thread-safe.
std::vector<std::string> IpsInHostsFile(const std::string& host);

// Starts a look-up that only serves MovesOf. Thread-safe.
void RefreshName(const std::string& host);
// MoveCounter::MovesOf, over all look-ups of this process. Thread-safe.
uint64_t MovesOf(const std::string& host);

// The UDP port of this process's relay on 127.0.0.1, which the first call opens. Nothing if it
// cannot be opened now. Thread-safe.
std::optional<uint16_t> NameRelayPort();

}  // namespace kdb::net
