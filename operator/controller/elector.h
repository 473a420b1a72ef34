// Starts the work when this process holds the lease, and says when it does not any more.
#pragma once

#include <functional>
#include <memory>
#include <thread>

#include "operator/controller/lease.h"
#include "operator/controller/operator.h"
#include "operator/controller/stop_signal.h"

namespace kdb::controller {

// Has threads of its own.
class Elector {
 public:
  using Start = std::function<std::unique_ptr<Operator>()>;
  // Another process may work from then on: this one must end at once.
  using OnLost = std::function<void()>;

  // `lease` outlives the elector.
  Elector(Lease& lease, Start start, OnLost on_lost);
  // Ends the work, then gives the lease back.
  ~Elector();
  Elector(const Elector&) = delete;
  Elector& operator=(const Elector&) = delete;

 private:
  void Run();
  void GuardDeadline();

  Lease& lease_;
  const Start start_;
  const OnLost on_lost_;
  StopSignal stopping_;
  StopSignal work_ended_;
  std::thread thread_;  // last: it uses all of the above
};

}  // namespace kdb::controller
