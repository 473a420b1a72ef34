#include "pkg/kv/growth.h"

#include <algorithm>

#include "pkg/exec/growth.h"
#include "pkg/exec/keyspace/ordered_scan.h"
#include "pkg/redis/command.h"
#include "pkg/wire/loan.h"

namespace kdb::kv {
namespace {

// Only the home sees which ops of a round may grow. So a lend and a run just say that there is no
// room. Returns their new argument, or an empty string for any other op.
std::string WithoutRoom(const wire::Op& op) {
  if (wire::IsLoanOp(op, wire::kRunCommand)) {
    auto run = wire::DecodeLoanMessage<wire::Run>(op.commands[0][1]);
    if (!run.ok()) return {};
    run->no_room = true;
    return wire::EncodeLoanMessage(*run);
  }
  if (!wire::IsLoanOp(op, wire::kLoanCommand)) return {};
  auto loan = wire::DecodeLoanMessage<wire::LoanOp>(op.commands[0][1]);
  if (!loan.ok() || loan->kind != wire::LoanKind::kLend) return {};
  loan->no_room = true;
  return wire::EncodeLoanMessage(*loan);
}

}  // namespace

// A transaction grows if one of its commands does. A large RENAME needs room for a whole copy.
bool MayGrow(const wire::Op& op, const storage::Reader& state, uint32_t level) {
  return std::any_of(op.commands.begin(), op.commands.end(), [&](const wire::CommandArgs& args) {
    const redis::Command* command = nullptr;
    if (!exec::ResolveOnShard(args, &command, level).ok()) return false;
    return exec::MayGrow(*command, args, state, level) ||
           (command->is(redis::kCopiesInSteps) && !op.cursor.empty());
  });
}

size_t RefuseGrowth(std::string_view batch, const storage::Reader& state, std::string* rewritten) {
  absl::StatusOr<wire::Batch> decoded = wire::DecodeBatch(batch);
  if (!decoded.ok()) return 0;  // apply says so
  size_t refused = 0;
  bool any_marked = false;
  wire::BatchBuilder builder;
  for (wire::Op& op : decoded->ops) {
    const std::string marked = WithoutRoom(op);
    if (!marked.empty()) {
      any_marked = true;
      op.commands[0][1] = marked;
    } else if (MayGrow(op, state, exec::kNewestLevel)) {
      ++refused;
      op.no_room = true;
      op.watches.clear();
      op.commands.clear();
    }
    builder.AddOp(op);
  }
  if (refused > 0 || any_marked) *rewritten = builder.Finish(decoded->header);
  return refused;
}

}  // namespace kdb::kv
