#include "operator/tasks/pass.h"

#include <algorithm>

#include "pkg/base/check.h"

namespace kdb::tasks {
namespace {

bool NeedsAreDone(const Pass& pass, const Task& task) {
  return std::all_of(task.needs.begin(), task.needs.end(), [&](std::string_view need) {
    if (need.empty()) return true;
    const auto earlier = std::find_if(pass.results.begin(), pass.results.end(),
                                      [&](const TaskResult& r) { return r.task->name == need; });
    KDB_CHECK(earlier != pass.results.end());
    return earlier->outcome.has_value() && earlier->outcome->done();
  });
}

}  // namespace

Outcome Pass::Worst(Concern concern) const {
  Outcome worst;
  for (const TaskResult& result : results) {
    if (result.task->concern == concern && result.outcome) KeepWorse(*result.outcome, &worst);
  }
  return worst;
}

Outcome Pass::Of(std::string_view task) const {
  for (const TaskResult& result : results) {
    if (result.task->name == task) return result.outcome.value_or(Done());
  }
  return Done();
}

bool Pass::Ran(std::string_view task) const {
  return std::ranges::any_of(results, [&](const TaskResult& result) {
    return result.task->name == task && result.outcome.has_value();
  });
}

bool Pass::SkippedAny(Concern concern) const {
  return std::any_of(results.begin(), results.end(), [&](const TaskResult& result) {
    return result.task->concern == concern && !result.outcome;
  });
}

Pass RunTasks(std::span<const Task> tasks, Scope& scope) {
  const bool paused = scope.cluster.paused && !scope.cluster.deleting;
  Pass pass;
  for (const Task& task : tasks) {
    const bool asleep = task.needs_pods && scope.cluster.hibernate;
    const bool unfit = task.needs_primary && (scope.stands_by || scope.demoted);
    const bool runs = paused ? task.looks : !asleep && !unfit && NeedsAreDone(pass, task);
    pass.results.push_back({&task, runs ? std::optional(task.run(scope)) : std::nullopt});
  }
  return pass;
}

}  // namespace kdb::tasks
