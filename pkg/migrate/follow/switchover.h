// Follows the sources until the user asks for the switch, and carries it out.
#pragma once

#include <memory>
#include <string_view>
#include <vector>

#include "pkg/migrate/follow/applier.h"
#include "pkg/migrate/follow/hold.h"
#include "pkg/migrate/follow/late_writes.h"
#include "pkg/migrate/follow/options.h"
#include "pkg/migrate/follow/pause.h"
#include "pkg/migrate/follow/verifier.h"

namespace kdb::migrate::follow {

// Not thread-safe.
class Switchover {
 public:
  // All of them outlive the switchover. The target has the snapshots, and the links are running.
  struct Parts {
    Runtime& runtime;
    const Options& options;
    Links& links;
    Ledger& ledger;
    Applier& applier;
    Hold& hold;
    Meter& meter;
  };

  explicit Switchover(const Parts& parts);

  // An error has stopped the runtime, and ending() says what it means.
  absl::Status Run();
  Ending ending() const { return ending_; }

 private:
  absl::Status AwaitRequest();
  // Returns the states at which the target stands, with the applier stopped.
  absl::StatusOr<std::vector<SourceState>> CompareAndStop();
  absl::Status RequireNoPromotion();
  absl::Status Switch();
  absl::Status Release(LateWrites& late);
  absl::Status AwaitConfirmation(LateWrites& late);

  void StartApplying();
  // Waits until the target has all that the sources have now, and returns their states.
  absl::StatusOr<std::vector<SourceState>> CatchUp();
  absl::Status AwaitShortLag();
  absl::Status AwaitQuiet();
  // Takes the words that have come. Returns whether `wanted` is among them.
  bool Heard(std::string_view wanted);

  const Parts parts_;
  Runtime& runtime_;
  std::vector<Peer> sources_;
  Verifier verifier_;
  Pause pause_;
  SteadyTime paused_;
  Ending ending_ = Ending::kStopped;
  std::unique_ptr<Worker> holding_;
  std::unique_ptr<Worker> applying_;
};

}  // namespace kdb::migrate::follow
