// Where the lines of redis.log go. No result depends on it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace kdb::exec {

// The lines of one run of a script.
struct ScriptLines {
  static constexpr size_t kMaxLines = 100;
  static constexpr size_t kMaxLineBytes = 1024;  // a longer line is cut

  struct Line {
    int level = 0;  // redis.LOG_DEBUG (0) to redis.LOG_WARNING (3)
    std::string text;
  };
  std::vector<Line> lines;
  uint64_t dropped = 0;  // beyond kMaxLines
};

// Thread-safe: apply and readers call it.
class ScriptLog {
 public:
  virtual ~ScriptLog() = default;
  virtual bool Wants(int level) const = 0;
  virtual void Write(const ScriptLines& run) = 0;
};

}  // namespace kdb::exec
