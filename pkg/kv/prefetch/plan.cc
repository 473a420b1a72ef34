#include "pkg/kv/prefetch/plan.h"

#include <algorithm>
#include <span>
#include <utility>

#include "pkg/exec/keyspace/ordered_scan.h"
#include "pkg/redis/databases.h"
#include "pkg/wire/loan.h"

namespace kdb::kv {
namespace {

// Whether a dry run's limits bound the command's time and memory. exec::Work meters collections.
bool HasBoundedDryRun(const redis::Command& command) {
  namespace acl = redis::acl;
  constexpr uint32_t kCollections =
      acl::kSet | acl::kSortedSet | acl::kList | acl::kHash | acl::kGeo | acl::kStream;
  if (command.is(redis::kProxiesOnly) || command.is(redis::kDerivesKeys) ||
      command.reach != redis::Reach::kSelected) {
    return false;
  }
  return (command.categories & kCollections) != 0 || (command.flags & redis::kFast) != 0 ||
         command.is(redis::kQuick) || command.is(redis::kQuickWithoutOptions);
}

class PrefetchPlanner {
 public:
  std::vector<PlannedCommand> Plan(std::string_view bytes) && {
    const absl::StatusOr<wire::Batch> batch = wire::DecodeBatch(bytes);
    if (!batch.ok()) return {};
    for (const wire::Op& op : batch->ops) {
      not_after_ms_ = op.not_after_ms;
      if (wire::IsLoanOp(op, wire::kRunCommand)) {
        AddRun(op.commands[0][2]);
      } else if (wire::IsLoanOp(op, wire::kLoanCommand) ||
                 wire::IsLoanOp(op, wire::kFetchCommand)) {
        AddWants(op.commands[0][1]);
      } else {
        AddOp(op);
      }
    }
    // Parts get only the room that whole commands have left.
    for (size_t at = 0, whole = plan_.size(); at < whole; ++at) CutIntoParts(at);
    return std::move(plan_);
  }

 private:
  void AddRun(std::string_view bytes) {
    const absl::StatusOr<wire::Batch> batch = wire::DecodeBatch(bytes);
    if (!batch.ok()) return;
    for (const wire::Op& op : batch->ops) AddOp(op);
  }
  void AddWants(std::string_view bytes) {
    const auto loan = wire::DecodeLoanMessage<wire::LoanOp>(bytes);
    if (!loan.ok()) return;
    for (const wire::Want& want : loan->wants) {
      const bool is_key = want.kind == wire::WantKind::kKey || want.kind == wire::WantKind::kName;
      if (is_key) AddHead(want.key, want.database);
    }
  }
  void AddOp(const wire::Op& op) {
    for (const wire::Watch& watch : op.watches) AddHead(watch.key, watch.database);
    for (size_t i = 0; i < op.commands.size(); ++i) AddCommand(op.commands[i], op.database(i));
  }
  void AddCommand(const wire::CommandArgs& args, uint8_t database) {
    const redis::Command* command = nullptr;
    if (!exec::ResolveOnShard(args, &command).ok()) return;
    redis::KeyPositions(*command, args, &keys_);
    if (command->route == redis::Route::kSplitKeys && !command->is(redis::kProxiesOnly)) {
      return AddForEachKey(*command, args, database);
    }
    const bool runs = !keys_.empty() && HasBoundedDryRun(*command);
    // A dry run reads the first key's head at once, but the others only later.
    for (const int at : std::span(keys_).subspan(runs ? 1 : 0)) AddHead(args[at], database);
    if (runs) Add(*command, args, database);
  }
  // Cuts a long list of elements from its end, so that ZADD's options stay in the first part.
  void CutIntoParts(size_t at) {
    constexpr size_t kElementsOfPart = 8;
    const size_t step = kElementsOfPart * plan_[at].command->element_arguments;
    while (step > 0 && plan_[at].args.size() > 2 * step && plan_.size() < kMaxPlannedCommands) {
      auto& [command, args, database, not_after_ms] = plan_[at];
      wire::CommandArgs part{args[0], args[1]};
      part.insert(part.end(), args.end() - static_cast<ptrdiff_t>(step), args.end());
      args.resize(args.size() - step);
      plan_.push_back({command, std::move(part), database, not_after_ms});
    }
  }
  void AddForEachKey(const redis::Command& command, const wire::CommandArgs& args,
                     uint8_t database) {
    for (const int at : keys_) {
      if (at + command.key_step > std::ssize(args)) return;
      wire::CommandArgs part{args[0]};
      part.insert(part.end(), args.begin() + at, args.begin() + at + command.key_step);
      Add(command, std::move(part), database);
    }
  }
  void AddHead(std::string_view key, uint8_t database) {
    Add(reads_head_, {reads_head_.name, key}, database);
  }
  void Add(const redis::Command& command, wire::CommandArgs args, uint8_t database) {
    if (plan_.size() == kMaxPlannedCommands || database >= redis::kDatabases) return;
    plan_.push_back({&command, std::move(args), database, not_after_ms_});
  }

  const redis::Command& reads_head_ = *redis::FindCommand("type");
  std::vector<PlannedCommand> plan_;
  std::vector<int> keys_;
  int64_t not_after_ms_ = 0;
};

}  // namespace

std::vector<PlannedCommand> PlanPrefetch(std::string_view batch) {
  return PrefetchPlanner().Plan(batch);
}

}  // namespace kdb::kv
