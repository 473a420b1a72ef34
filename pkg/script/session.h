// One execution of a script, and the host that it runs in.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "pkg/resp/reply_writer.h"
#include "pkg/script/function_info.h"
#include "pkg/script/json.h"
#include "pkg/script/meter.h"

namespace kdb::script {

// What redis.call and its like reach.
class Host {
 public:
  virtual ~Host() = default;
  // Appends the reply of a command, in the given version. What takes long spends steps, and stops
  // when there are none left. A non-OK status ends the script without a reply.
  virtual absl::Status Call(std::span<const std::string_view> command, resp::Version version,
                            Meter& meter, std::string* reply) = 0;
  virtual bool Knows(std::span<const std::string_view> command) const = 0;
  // Whether the script's user may run a command that the host knows.
  virtual bool Permits(std::span<const std::string_view> /*command*/, Meter& /*meter*/) {
    return true;
  }
  // `level` is one of redis.LOG_DEBUG (0) to redis.LOG_WARNING (3).
  virtual void Log(int level, std::string_view text) = 0;
};

// Prints a number that is not NaN.
using DoubleFormat = std::string (*)(double);

class Session {
 public:
  explicit Session(Host& host) : host(host) {}

  Host& host;
  resp::Version version = resp::Version::kResp2;  // of the replies that the script sees
  DoubleFormat format_double = nullptr;           // see Invocation
  JsonSettings json;
  std::string reply;                                // a buffer for the replies of commands
  std::vector<FunctionInfo>* registered = nullptr;  // set while the top level of a library runs
};

}  // namespace kdb::script
