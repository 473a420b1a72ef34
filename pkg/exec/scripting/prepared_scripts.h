// Keeps the scripts and libraries that were called last, ready for their next call.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "pkg/base/mutex.h"
#include "pkg/exec/executor.h"
#include "pkg/script/prepared/prepared.h"
#include "pkg/script/program.h"

namespace kdb::exec {

// The bound of PreparedScripts. It also decides how often a log entry pays, so it belongs to the
// apply level.
inline constexpr size_t kMaxPreparedBytes = 16 << 20;

struct PreparedScript {
  struct Key {
    std::string name;  // a script's digest; for a library, the set's stamp and its own digest
    bool is_library = false;
    uint32_t level = 0;
    size_t memory_bytes = 0;

    bool operator==(const Key&) const = default;
  };

  Key key;
  std::shared_ptr<const script::Program> program;  // shared with the cache of compiled programs
  std::unique_ptr<script::Prepared> prepared;
};

// Thread-safe. A caller takes a script out while it runs, so each thread works on its own. No
// result depends on what is here.
class PreparedScripts {
 public:
  explicit PreparedScripts(size_t max_bytes = kMaxPreparedBytes) : max_bytes_(max_bytes) {}

  // If none is kept, the result has only its key.
  std::unique_ptr<PreparedScript> Take(PreparedScript::Key key);
  // Drops it if it is not prepared, or too large.
  void Keep(std::unique_ptr<PreparedScript> script);
  // A change of the libraries that is rolled back frees its stamp. Another set with the same SHA-1
  // could get it, so every change must call this.
  void ForgetLibraries();
  size_t bytes() const;

 private:
  struct Kept {
    size_t hash = 0;  // of its name
    std::unique_ptr<PreparedScript> script;
  };

  const size_t max_bytes_;
  mutable Mutex mu_;
  std::vector<Kept> kept_ ABSL_GUARDED_BY(mu_);  // the least recently used comes first
  size_t bytes_ ABSL_GUARDED_BY(mu_) = 0;
};

// A batch pays for preparing a script as if its replica began with none, and had a cache of
// kMaxPreparedBytes that is emptied when it overflows.
bool HasPaidFor(const Usage& usage, const PreparedScript& script);
void NotePaid(const PreparedScript& script, Usage& usage);

}  // namespace kdb::exec
