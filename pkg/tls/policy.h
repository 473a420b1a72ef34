// Whether a process accepts, dials and requires TLS, and with which credentials.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <string_view>

namespace kdb::tls {

class Credentials;

// A running cluster switches TLS on by going through these in order, and off in reverse.
enum class Mode : uint8_t {
  kOff,
  kAccept,   // accepts both, dials plain
  kDial,     // accepts both, dials TLS
  kRequire,  // TLS only
};
inline constexpr std::array<std::string_view, 4> kModeNames{"off", "accept", "dial", "require"};

inline std::string_view NameOf(Mode mode) { return kModeNames[static_cast<size_t>(mode)]; }

// The first byte of a connection that starts with a TLS handshake.
inline constexpr char kHandshakeByte = 0x16;

struct Policy {
  Mode mode = Mode::kOff;
  // Null only if the mode is off. Shared with the reloader and with all connections.
  std::shared_ptr<const Credentials> credentials = {};

  bool accepts() const { return mode >= Mode::kAccept; }
  bool dials() const { return mode >= Mode::kDial; }
  bool required() const { return mode == Mode::kRequire; }
};

}  // namespace kdb::tls
