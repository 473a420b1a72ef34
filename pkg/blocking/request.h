// A client's blocking command, and the commands that a proxy derives from it.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/redis/command.h"
#include "pkg/redis/parse.h"
#include "pkg/routing/router.h"

namespace kdb::blocking {

// Immutable, so threads may share it.
class Request {
 public:
  // `command` pops (redis::Pop).
  Request(const redis::Command& command, redis::ArgSpan args, routing::ClientMode mode);

  const redis::Command& command() const { return command_; }
  routing::ClientMode mode() const { return mode_; }
  // The keys that it pops from, in order. A command with bad arguments may have none.
  size_t keys() const { return keys_; }
  std::string_view key(size_t number) const { return args_[first_key_ + number]; }
  // The signal that a leader sends when that key gets elements.
  std::string SignalName(size_t number) const;
  // False: it is tried once. It does not block, or its timeout is an error.
  bool waits() const { return waits_; }
  int64_t timeout_ms() const { return timeout_ms_; }  // 0: none

  // The arguments with only the keys in [first, last).
  std::vector<std::string> Cut(size_t first, size_t last) const;
  // The command that puts the elements of `reply` back. It is empty if the reply has none, or if
  // they are safe in another list.
  std::vector<std::string> Undo(std::string_view reply) const;

 private:
  bool PopsFromHead() const;

  const redis::Command& command_;
  const std::vector<std::string> args_;
  const routing::ClientMode mode_;
  size_t first_key_ = 0;
  size_t keys_ = 0;
  bool waits_ = false;
  int64_t timeout_ms_ = 0;
};

// Whether the reply says that all keys were empty.
inline bool FoundNothing(std::string_view reply) {
  return reply == "*-1\r\n" || reply == "$-1\r\n" || reply == "_\r\n";
}

}  // namespace kdb::blocking
