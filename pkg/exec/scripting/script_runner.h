// What all scripts of a shard group share: compiled programs, and interpreters that wait for work.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "pkg/base/mutex.h"
#include "pkg/redis/publishers.h"
#include "pkg/script/prices/limits.h"
#include "pkg/script/program.h"

namespace kdb::script {
class Interpreter;
}  // namespace kdb::script

namespace kdb::exec {

class PreparedScripts;  // prepared_scripts.h
class ScriptLog;        // script_log.h

// Thread-safe: apply and readers use the same. It keeps nothing that a result depends on.
class ScriptRunner {
 public:
  struct Script {
    std::shared_ptr<const script::Program> program;
    bool read_only = false;  // it says so itself
    bool has_shebang = false;
  };

  explicit ScriptRunner(const script::Limits& limits = {});
  ~ScriptRunner();

  // Its errors are the client's. `level` is the apply level.
  absl::StatusOr<Script> Compile(const std::string& digest, std::string_view text, uint32_t level);
  // Compiles a library of functions, whose first line was checked. `digest` is 20 bytes.
  absl::StatusOr<Script> CompileLibrary(const std::string& digest, std::string_view code);

  int64_t max_steps() const { return limits_.steps; }
  PreparedScripts& prepared() { return *prepared_; }
  // Call it when the stored libraries change, or the whole state is replaced.
  void ForgetLibraries();

  // For redis.log. Set it before any script runs. `log` outlives all runs.
  void set_log(ScriptLog* log) { log_ = log; }
  // Null: the lines go nowhere.
  ScriptLog* log() const { return log_; }

  // The log time at which a script last called PUBSUB. The leader logs the subscribers for a while
  // after that.
  void NoteSubscribersAsked(int64_t now_ms) { subscribers_asked_ms_ = now_ms; }
  int64_t subscribers_asked_ms() const { return subscribers_asked_ms_; }
  redis::Publishers& publishers() { return publishers_; }
  const redis::Publishers& publishers() const { return publishers_; }

  // Counts scripts that used a slot which their op did not name.
  void CountUndeclared() { undeclared_.fetch_add(1, std::memory_order_relaxed); }
  uint64_t undeclared() const { return undeclared_.load(std::memory_order_relaxed); }
  // Counts scripts' calls of FLUSHDB and the like that would fail with several groups.
  void CountWholeDatabase() { whole_database_.fetch_add(1, std::memory_order_relaxed); }
  uint64_t whole_database() const { return whole_database_.load(std::memory_order_relaxed); }

  // An interpreter for one script, which comes back by itself.
  class Lease {
   public:
    // The script may use `memory_bytes`, if that is below the runner's limit.
    Lease(ScriptRunner& runner, size_t memory_bytes);
    ~Lease();
    Lease(const Lease&) = delete;
    Lease& operator=(const Lease&) = delete;
    script::Interpreter* operator->() const { return interpreter_.get(); }

   private:
    ScriptRunner& runner_;
    const size_t memory_bytes_;
    std::unique_ptr<script::Interpreter> interpreter_;
  };

 private:
  struct Compiled {
    std::string text;  // two texts may have the same SHA-1
    Script script;
  };

  // Scripts and libraries share the cache: the digests of scripts are in hexadecimal.
  absl::StatusOr<Script> CompileOnce(const std::string& digest, std::string_view text,
                                     absl::FunctionRef<absl::StatusOr<Script>()> compile);

  const script::Limits limits_;
  const std::unique_ptr<PreparedScripts> prepared_;
  ScriptLog* log_ = nullptr;
  std::atomic<uint64_t> undeclared_ = 0;
  std::atomic<uint64_t> whole_database_ = 0;
  std::atomic<int64_t> subscribers_asked_ms_ = 0;
  redis::Publishers publishers_;
  Mutex mu_;
  std::map<std::string, Compiled, std::less<>> scripts_ ABSL_GUARDED_BY(mu_);  // by digest
  size_t bytes_ ABSL_GUARDED_BY(mu_) = 0;                                      // of their texts
  std::vector<std::unique_ptr<script::Interpreter>> idle_ ABSL_GUARDED_BY(mu_);
  size_t idle_memory_bytes_ ABSL_GUARDED_BY(mu_) = 0;  // their limit
};

}  // namespace kdb::exec
