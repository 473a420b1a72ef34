// Bounds the memory of a write that names many keys, or long ones (pkg/kv/FORMAT.md, "Budgets").
// Its arguments do not tell how much it needs: a key is in up to three records and in each of its
// events, and may hold a large value that has to go. So it is counted while it runs.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>

#include "pkg/exec/executor.h"

namespace kdb::exec {

// Whether Execute counts the command's changes. It may then stop after some of them, so the caller
// needs a savepoint. Smaller commands cannot need much, and do not pay for one.
bool IsWideWrite(const Environment& env, const redis::Command& command,
                 std::span<const std::string_view> args);

// Whether the command can name any number of keys, and writes.
bool MayBeWideWrite(const redis::Command& command);
// Judges a resolved command by its arguments alone: whether WideWrite would stop it if it created
// or deleted all of its keys. `streamed`: its database has an event stream.
bool LooksTooWide(const redis::Command& command, std::span<const std::string_view> args,
                  bool streamed, size_t max_op_bytes);
// Returns the error of a command that is stopped.
std::string WideWriteError(const redis::Command& command, size_t max_op_bytes);

// Counts the records and the events from its construction on. `env` has a writer, and outlives it.
class WideWrite {
 public:
  explicit WideWrite(const Environment& env);

  // Throws an Interruption if they take more than one and a half times the op's memory.
  void Check() const;

 private:
  const Environment& env_;
  const size_t bytes_before_;
};

}  // namespace kdb::exec
