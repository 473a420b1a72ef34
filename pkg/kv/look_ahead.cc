#include "pkg/kv/look_ahead.h"

#include <algorithm>
#include <string_view>

#include "pkg/exec/keyspace/encoding.h"

namespace kdb::kv {

// Of ops with one key, which mostly is their first argument; a wrong guess costs next to nothing.
void LookAhead::Fetch() {
  const size_t end = std::min(seen_ + kAtOnce, ops_.size());
  std::array<std::string_view, kAtOnce> views;
  size_t count = 0;
  for (; seen_ < end; ++seen_) {
    const wire::Op& op = ops_[seen_];
    if (op.slots.size() != 1 || op.commands.size() != 1 || op.commands[0].size() < 2) continue;
    exec::HeadKey({op.slots[0], op.database(0)}, op.commands[0][1], &keys_[count]);
    views[count] = keys_[count];
    ++count;
  }
  if (count > 1) reader_.Prefetch(std::span(views).first(count));
}

}  // namespace kdb::kv
