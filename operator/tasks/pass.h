// Runs the tasks once. A task that is not done stops only the tasks that need it.
#pragma once

#include <optional>
#include <span>
#include <vector>

#include "operator/tasks/tasks.h"

namespace kdb::tasks {

struct TaskResult {
  const Task* task = nullptr;
  std::optional<Outcome> outcome;  // nothing: it was skipped
};

struct Pass {
  std::vector<TaskResult> results;

  // The first failure among these tasks, else the first outcome that is not done, else Done.
  Outcome Worst(Concern concern) const;
  Outcome Of(std::string_view task) const;  // Done if it was skipped
  bool Ran(std::string_view task) const;
  bool SkippedAny(Concern concern) const;
};

// A paused cluster gets only the tasks that look at it.
Pass RunTasks(std::span<const Task> tasks, Scope& scope);

}  // namespace kdb::tasks
