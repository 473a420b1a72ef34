#include "pkg/kv/growth.h"

#include <algorithm>
#include <string>
#include <utility>

#include "pkg/exec/growth.h"
#include "pkg/exec/keyspace/ordered_scan.h"
#include "pkg/redis/command.h"
#include "pkg/redis/runs_script.h"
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

void RefuseOp(wire::BatchDraft& batch, wire::Op& op) {
  op.no_room = true;
  op.watches.clear();
  op.commands.clear();
  batch.NoteChange();
}

size_t RefuseGrowth(wire::BatchDraft& batch, const storage::Reader& state) {
  size_t refused = 0;
  for (wire::Op& op : batch.Decoded().ops) {
    if (std::string marked = WithoutRoom(op); !marked.empty()) {
      op.commands[0][1] = batch.Keep(std::move(marked));
      batch.NoteChange();
    } else if (MayGrow(op, state, exec::kNewestLevel)) {
      ++refused;
      RefuseOp(batch, op);
    }
  }
  return refused;
}

bool UsesUnnamedKeys(const wire::Op& op, uint32_t level) {
  return std::ranges::any_of(op.commands, [level](const wire::CommandArgs& args) {
    const redis::Command* command = redis::FindCommand(args[0]);
    return command != nullptr && command->level <= level && redis::UsesUnnamedKeys(*command);
  });
}

}  // namespace kdb::kv
