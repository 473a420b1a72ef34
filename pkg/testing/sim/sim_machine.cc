#include "pkg/testing/sim/sim_machine.h"

#include "pkg/testing/sim/world.h"

namespace kdb::sim {
namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;

constexpr const char* kNames[SimMachine::kThreads] = {
    "raft",      "log",     "apply", "catch_up", "background",
    "snapshots", "members", "mover", "work-1",   "work-2"};

}  // namespace

SimMachine::SimMachine(testing::SimLoop& loop, testing::EndpointId endpoint, EngineKind engine,
                       testing::SimLoop::Duration apply_delay)
    : clock(loop, kEpochMs), disk(engine, clock), endpoint_(endpoint) {
  for (const char* name : kNames) threads_.push_back(loop.NewExecutor(name));
  log_role_.thread = &thread(kLog);
  SetNormalDiskLatency();
  threads_[kApply]->SetLatency(microseconds(0), apply_delay);
  // A drifting clock rounds a timer of 1 ns to none, and a router would then wait for it for ever.
  threads_[kMover]->SetLatency(microseconds(0), microseconds(20));
  threads_[kWork1]->SetLatency(microseconds(0), microseconds(500));
  threads_[kWork2]->SetLatency(microseconds(0), microseconds(500));
}

void SimMachine::Freeze() {
  for (size_t thread = 0; thread < threads_.size(); ++thread) Starve(thread);
}

void SimMachine::Starve(size_t thread) {
  ++stalls_;
  stalled_ = true;
  threads_[thread]->Pause();
}

void SimMachine::Thaw() {
  reads_hang_since_.reset();
  stalled_ = false;
  for (const auto& thread : threads_) thread->Resume();
}

void SimMachine::DropTasks() {
  for (const auto& thread : threads_) thread->Drop();
}

void SimMachine::SetDiskLatency(testing::SimLoop::Duration min, testing::SimLoop::Duration max) {
  threads_[kLog]->SetLatency(min, max);
  threads_[kSnapshots]->SetLatency(min, max);
}

void SimMachine::SetNormalDiskLatency() { SetDiskLatency(microseconds(200), milliseconds(2)); }

// The log writer posts one task at a time, so a change of sync_time cannot reorder its tasks.
void SimMachine::LogRole::Post(Task task) {
  if (sync_time.count() == 0) return thread->Post(std::move(task));
  thread->PostAfter(sync_time, std::move(task));
}

void SimMachine::HangReads() {
  Starve(kWork1);
  Starve(kWork2);
  reads_hang_since_ = clock.Monotonic();
}

Clock::Duration SimMachine::OldestRead() const {
  return reads_hang_since_ ? clock.Monotonic() - *reads_hang_since_ : Clock::Duration(0);
}

void SimMachine::SetDrift(double ppm) {
  clock.SetDrift(ppm);
  for (const auto& thread : threads_) thread->SetTimerRate(clock.timer_rate());
}

raftnode::Executors SimMachine::roles() {
  return {thread(kRaft), log_role_, thread(kApply), thread(kCatchUp), thread(kBackground)};
}

std::vector<Executor*> SimMachine::workers() { return {&thread(kWork1), &thread(kWork2)}; }

}  // namespace kdb::sim
