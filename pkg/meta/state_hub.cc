#include "pkg/meta/state_hub.h"

#include <utility>

#include "pkg/base/status.h"

namespace kdb::meta {

void StateHub::Publish(const StatePtr& state) {
  {
    MutexLock lock(mu_);
    latest_ = state;
    changed_.NotifyAll();
  }
  TellSubscribers();
}

void StateHub::TellSubscribers() {
  std::vector<std::shared_ptr<Subscriber>> subscribers;
  {
    MutexLock lock(mu_);
    std::erase_if(subscribers_, [](const auto& weak) { return weak.expired(); });
    for (const auto& weak : subscribers_) {
      if (auto subscriber = weak.lock()) subscribers.push_back(std::move(subscriber));
    }
  }
  // Outside the lock: a subscriber may end here.
  for (const auto& subscriber : subscribers) subscriber->OnChange();
}

StatePtr StateHub::Latest() const {
  MutexLock lock(mu_);
  return latest_;
}

absl::Status StateHub::WaitUntil(SteadyTime deadline,
                                 absl::FunctionRef<bool(const metalog::State&)> condition) {
  MutexLock lock(mu_);
  for (bool in_time = true;; in_time = changed_.WaitUntil(mu_, deadline)) {
    KDB_RETURN_IF_ERROR(stopped_);
    if (latest_ != nullptr && condition(*latest_)) return absl::OkStatus();
    if (!in_time) return absl::DeadlineExceededError("timed out waiting for the condition");
  }
}

void StateHub::Poke() {
  MutexLock lock(mu_);
  changed_.NotifyAll();
}

void StateHub::Stop(const absl::Status& why) {
  {
    MutexLock lock(mu_);
    stopped_ = why;
    changed_.NotifyAll();
  }
  TellSubscribers();
}

absl::Status StateHub::stopped() const {
  const absl::Status why = ended();
  return why.ok() ? proof_() : why;
}

absl::Status StateHub::ended() const {
  MutexLock lock(mu_);
  return stopped_;
}

void StateHub::SetBehind(const absl::Status& why) {
  {
    MutexLock lock(mu_);
    if (behind_ == why) return;
    behind_ = why;
  }
  TellSubscribers();
}

absl::Status StateHub::behind() const {
  MutexLock lock(mu_);
  return behind_;
}

void StateHub::Subscribe(const std::shared_ptr<Subscriber>& subscriber) {
  {
    MutexLock lock(mu_);
    subscribers_.push_back(subscriber);
    if (latest_ == nullptr && stopped_.ok()) return;
  }
  subscriber->OnChange();
}

}  // namespace kdb::meta
