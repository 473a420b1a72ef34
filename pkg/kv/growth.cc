#include "pkg/kv/growth.h"

#include <algorithm>

#include "pkg/exec/growth.h"
#include "pkg/exec/keyspace/ordered_scan.h"
#include "pkg/redis/command.h"
#include "pkg/wire/batch.h"

namespace kdb::kv {
namespace {

// A transaction grows if one of its commands does. A large RENAME needs room for a whole copy.
bool MayGrow(const wire::Op& op, const storage::Reader& state) {
  return std::any_of(op.commands.begin(), op.commands.end(), [&](const wire::CommandArgs& args) {
    const redis::Command* command = nullptr;
    if (!exec::ResolveOnShard(args, &command).ok()) return false;
    return exec::MayGrow(*command, args, state) ||
           (command->is(redis::kCopiesInSteps) && !op.cursor.empty());
  });
}

}  // namespace

size_t RefuseGrowth(std::string_view batch, const storage::Reader& state, std::string* rewritten) {
  absl::StatusOr<wire::Batch> decoded = wire::DecodeBatch(batch);
  if (!decoded.ok()) return 0;  // apply says so
  size_t refused = 0;
  wire::BatchBuilder builder;
  for (wire::Op& op : decoded->ops) {
    if (MayGrow(op, state)) {
      ++refused;
      op.no_room = true;
      op.watches.clear();
      op.commands.clear();
    }
    builder.AddOp(op);
  }
  if (refused > 0) *rewritten = builder.Finish(decoded->header);
  return refused;
}

}  // namespace kdb::kv
