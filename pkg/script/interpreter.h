// Runs scripts as Redis does: Lua 5.1 with its libraries, KEYS, ARGV and redis.call. A run depends
// on what it is given alone, not on the runs before it, the machine or the time: replicas that
// execute the same script come to the same bytes. README.md has the design.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/resp/reply_writer.h"
#include "pkg/script/heap.h"
#include "pkg/script/meter.h"
#include "pkg/script/program.h"
#include "pkg/script/session.h"

namespace kdb::script {

// They decide results, so they are the same on every replica.
struct Limits {
  int64_t steps = 200'000'000;
  size_t memory_bytes = 128 << 20;
};

struct Invocation {
  const Program& program;
  std::string_view digest;  // the script's name in errors
  std::span<const std::string_view> keys;
  std::span<const std::string_view> arguments;
  uint64_t random_seed = 0;
  size_t max_reply_bytes = SIZE_MAX;
  uint32_t apply_level = UINT32_MAX;  // README.md lists the results that depend on it
  int64_t steps_used = 0;  // earlier in its transaction; they count towards the limit and steps()
  // If set, the program is a library: its top level runs, and then this function of it.
  std::string_view function = {};
  // Prints the numbers among a command's arguments, and doubles in the reply. nullptr: they get 17
  // digits, as in Redis 7.0.
  DoubleFormat format_double = nullptr;
};

// Not thread-safe; one run at a time.
class Interpreter {
 public:
  explicit Interpreter(const Limits& limits);

  // Appends exactly one reply: what the script returned, or its error. A non-OK status is the
  // host's; then there is none.
  absl::Status Run(const Invocation& invocation, Host& host, resp::ReplyWriter& reply);
  // Runs the top level of a library, and returns the functions that it registers. INVALID_ARGUMENT
  // with the error of FUNCTION LOAD.
  absl::StatusOr<std::vector<FunctionInfo>> Register(const Invocation& invocation, Host& host);

  // Of the newest run: the steps that it took, and whether a limit ended it.
  int64_t steps() const { return meter_.used(); }
  bool stopped() const { return stopped_; }

 private:
  void StartMeter(const Invocation& invocation);

  const Limits limits_;
  Meter meter_;
  Heap heap_;
  bool stopped_ = false;
};

}  // namespace kdb::script
