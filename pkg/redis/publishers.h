// Remembers the scripts that were deferred because their entry lacked a channel's subscribers. The
// leader adds subscribers only for these scripts. No result depends on this memory.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "pkg/base/mutex.h"

namespace kdb::redis {

// Thread-safe. A script is known by its first argument: its text, its digest or a function's name.
class Publishers {
 public:
  enum class Need : uint8_t {
    kNothing,
    kArguments,  // the patterns, and the channels that its arguments name
    kAllNames,   // it has published to another channel
  };
  // Beyond this it forgets all scripts, and each is deferred once more.
  static constexpr size_t kMaxScripts = 4096;

  // A script's need never falls.
  void Note(std::string_view script, Need need);
  Need NeedOf(std::string_view script) const;

 private:
  mutable Mutex mu_;
  absl::flat_hash_map<size_t, Need> needs_ ABSL_GUARDED_BY(mu_);  // by hash
};

}  // namespace kdb::redis
