// Runs scripts as Redis does: Lua 5.1 with its libraries, KEYS, ARGV and redis.call. A run depends
// on what it is given alone, not on the runs before it, the machine or the time: replicas that
// execute the same script come to the same bytes. README.md has the design.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/resp/reply_writer.h"
#include "pkg/script/heap.h"
#include "pkg/script/meter.h"
#include "pkg/script/prepared/prepared.h"
#include "pkg/script/prices/limits.h"
#include "pkg/script/program.h"
#include "pkg/script/session.h"

namespace kdb::script {

struct Invocation {
  const Program& program;
  std::string_view digest;  // the script's name in errors
  std::span<const std::string_view> keys;
  std::span<const std::string_view> arguments;
  uint64_t random_seed = 0;
  size_t max_reply_bytes = SIZE_MAX;
  uint32_t apply_level = UINT32_MAX;  // README.md lists the results that depend on it
  int64_t steps_used = 0;  // earlier in its transaction; they count towards the limit and steps()
  int64_t max_steps = INT64_MAX;  // replaces Limits::steps if it is lower
  // If set, the program is a library: its top level runs, and then this function of it.
  std::string_view function = {};
  // Prints the numbers among a command's arguments, and doubles in the reply. nullptr: they get 17
  // digits, as in Redis 7.0.
  DoubleFormat format_double = nullptr;
  // If set, the run starts from *prepared, and first makes it if it is null. The result is the same
  // either way. It must stem from the same program, apply level and limit of memory.
  std::unique_ptr<Prepared>* prepared = nullptr;
  bool preparation_is_paid = false;  // otherwise the run pays Prepared::steps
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
  // Whether that run drew or seeded random numbers.
  bool used_random() const { return used_random_; }

 private:
  void StartMeter(const Invocation& invocation);
  void StartFromPrepared(const Invocation& invocation, Host& host);

  const Limits limits_;
  Meter meter_;
  Heap heap_;
  bool stopped_ = false;
  bool used_random_ = false;
};

}  // namespace kdb::script
