// Where the applied catalog meets those who wait for it: calls that block until a condition holds,
// and watchers.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "pkg/base/clock.h"
#include "pkg/base/mutex.h"
#include "pkg/meta/catalog_state.h"

namespace kdb::meta {

// Thread-safe.
class StateHub {
 public:
  class Subscriber {
   public:
    virtual ~Subscriber() = default;
    // There may be a newer state, see Latest, or none any more, see stopped and behind. None is
    // handed over, since calls come from several threads, that of an older state perhaps last. Must
    // not block: the apply role is one of them.
    virtual void OnChange() = 0;
  };

  // While `proof` returns an error, the hub counts as stopped. It is member::AddressCheck::status.
  explicit StateHub(std::function<absl::Status()> proof) : proof_(std::move(proof)) {}
  StateHub() = default;

  // States come in order.
  void Publish(const StatePtr& state);
  // nullptr until the first Publish.
  StatePtr Latest() const;

  // Blocks until `condition` holds for the latest state (which is there). It is asked again at
  // every Publish and Poke; it must not block nor call the hub. DEADLINE_EXCEEDED; UNAVAILABLE when
  // stopped.
  absl::Status WaitUntil(SteadyTime deadline,
                         absl::FunctionRef<bool(const metalog::State&)> condition);
  // Something else that conditions look at changed.
  void Poke();
  // Ends waits and watches, present and future, for this reason, which is not OK. Called again, the
  // newest reason counts.
  void Stop(const absl::Status& why);
  // OK, or why the catalog must not be served or acted on.
  absl::Status stopped() const;
  // OK, or the reason that Stop was given. A missing proof does not count.
  absl::Status ended() const;

  // Not OK: this server does not follow its group, for this reason. Watchers are given what is here
  // and sent to another server, until it is OK again.
  void SetBehind(const absl::Status& why);
  absl::Status behind() const;

  // `subscriber` is told at once of the latest state, if there is one, and of later ones while it
  // lives.
  void Subscribe(const std::shared_ptr<Subscriber>& subscriber);

 private:
  void TellSubscribers();

  const std::function<absl::Status()> proof_ = absl::OkStatus;
  mutable Mutex mu_;
  CondVar changed_;
  absl::Status stopped_ ABSL_GUARDED_BY(mu_);
  absl::Status behind_ ABSL_GUARDED_BY(mu_);
  StatePtr latest_ ABSL_GUARDED_BY(mu_);
  // Weak: a watcher that ended is dropped at the next Publish.
  std::vector<std::weak_ptr<Subscriber>> subscribers_ ABSL_GUARDED_BY(mu_);
};

}  // namespace kdb::meta
