// The texts of scripts that a proxy's clients have sent. A shard group may lack one: it never ran
// there, it only read, or the group has forgotten it. The router then sends the text along, so that
// EVALSHA works as it does at a single Redis server.
#pragma once

#include <cstddef>
#include <list>
#include <memory>
#include <string>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "pkg/base/mutex.h"
#include "pkg/script/text/footprint.h"

namespace kdb::routing {

// Thread-safe. Beyond its limit it forgets the least recently used.
class ScriptTexts {
 public:
  struct Source {
    std::string source;
    script::TextFootprint footprint;
  };
  // Shared with the ops that may need it.
  using Text = std::shared_ptr<const Source>;

  static constexpr size_t kMaxBytes = 16 << 20;
  static constexpr size_t kMaxTextBytes = 1 << 20;  // groups compile no longer one

  explicit ScriptTexts(size_t max_bytes = kMaxBytes) : max_bytes_(max_bytes) {}

  // Returns null for a text that is too long.
  Text Add(std::string_view text);
  // `digest` is in hexadecimal, in any case. Null: it is not known.
  Text Find(std::string_view digest);
  void Forget(std::string_view text);
  void Clear();

  size_t count() const;
  size_t bytes() const;

 private:
  struct Script {
    std::string digest;
    Text text;
  };
  using Scripts = std::list<Script>;
  using Index = absl::flat_hash_map<std::string_view, Scripts::iterator>;  // views into scripts_

  // Null if `index` lacks `key`. Else the script becomes the most recently used.
  Text UseLocked(const Index& index, std::string_view key) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void EraseLocked(Scripts::iterator script) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  const size_t max_bytes_;
  mutable Mutex mu_;
  Scripts scripts_ ABSL_GUARDED_BY(mu_);  // the least recently used first
  Index by_digest_ ABSL_GUARDED_BY(mu_);
  Index by_text_ ABSL_GUARDED_BY(mu_);  // spares repeated EVALs the SHA-1
  size_t bytes_ ABSL_GUARDED_BY(mu_) = 0;
};

}  // namespace kdb::routing
