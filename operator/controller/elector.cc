#include "operator/controller/elector.h"

#include <chrono>
#include <utility>

namespace kdb::controller {

Elector::Elector(Lease& lease, Start start, OnLost on_lost)
    : lease_(lease),
      start_(std::move(start)),
      on_lost_(std::move(on_lost)),
      thread_([this] { Run(); }) {}

Elector::~Elector() {
  stopping_.Stop();
  thread_.join();
}

void Elector::Run() {
  while (!lease_.Hold()) {
    if (!stopping_.Pause(Lease::kRenewEvery)) return;
  }
  std::thread guard([this] { GuardDeadline(); });
  std::unique_ptr<Operator> work = start_();
  while (stopping_.Pause(Lease::kRenewEvery)) lease_.Hold();
  work = nullptr;
  work_ended_.Stop();
  guard.join();
  lease_.Release();
}

// Runs in its own thread, because a renewal may hang for longer than the deadline.
void Elector::GuardDeadline() {
  constexpr std::chrono::milliseconds kEvery{250};
  while (lease_.held()) {
    if (!work_ended_.Pause(kEvery)) return;
  }
  on_lost_();
}

}  // namespace kdb::controller
