#include "pkg/exec/scripting/prepared_scripts.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <utility>

namespace kdb::exec {

std::unique_ptr<PreparedScript> PreparedScripts::Take(PreparedScript::Key key) {
  const size_t hash = std::hash<std::string>()(key.name);
  {
    MutexLock lock(mu_);
    const auto found = std::find_if(kept_.rbegin(), kept_.rend(), [&](const Kept& kept) {
      return kept.hash == hash && kept.script->key == key;
    });
    if (found != kept_.rend()) {
      std::unique_ptr<PreparedScript> script = std::move(found->script);
      kept_.erase(std::next(found).base());
      bytes_ -= script->prepared->bytes();
      return script;
    }
  }
  auto script = std::make_unique<PreparedScript>();
  script->key = std::move(key);
  return script;
}

void PreparedScripts::Keep(std::unique_ptr<PreparedScript> script) {
  if (script->prepared == nullptr || script->prepared->bytes() > max_bytes_) return;
  const size_t hash = std::hash<std::string>()(script->key.name);
  MutexLock lock(mu_);
  bytes_ += script->prepared->bytes();
  auto first_kept = kept_.begin();
  for (; bytes_ > max_bytes_; ++first_kept) bytes_ -= first_kept->script->prepared->bytes();
  kept_.erase(kept_.begin(), first_kept);
  kept_.push_back({hash, std::move(script)});
}

void PreparedScripts::ForgetLibraries() {
  MutexLock lock(mu_);
  std::erase_if(kept_, [](const Kept& kept) { return kept.script->key.is_library; });
  bytes_ = 0;
  for (const Kept& kept : kept_) bytes_ += kept.script->prepared->bytes();
}

size_t PreparedScripts::bytes() const {
  MutexLock lock(mu_);
  return bytes_;
}

bool HasPaidFor(const Usage& usage, const PreparedScript& script) {
  return std::ranges::find(usage.prepared, script.key.name) != usage.prepared.end();
}

void NotePaid(const PreparedScript& script, Usage& usage) {
  const size_t bytes = script.prepared->bytes();
  if (bytes > kMaxPreparedBytes) return;
  if (usage.prepared_bytes + bytes > kMaxPreparedBytes) {  // the cache may drop any of them now
    usage.prepared.clear();
    usage.prepared_bytes = 0;
  }
  usage.prepared.push_back(script.key.name);
  usage.prepared_bytes += bytes;
}

}  // namespace kdb::exec
