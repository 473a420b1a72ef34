// Guesses whether a key has elements, and so whether a try begins with a probe (probes.h). A wrong
// guess costs a read or a log entry, and changes no result.
#pragma once

#include <cstddef>

namespace kdb::blocking {

// Not thread-safe.
class Forecast {
 public:
  // Tries have found elements since the key was last empty, or it has never been found empty.
  bool busy() const { return busy_; }
  // A signal has announced an element, and no pop has been sent for it.
  bool announced() const { return announced_; }
  // The last probe cost more than it saved.
  bool costly() const { return costly_; }

  // Pops follow a push for all its elements, so its signal will announce nothing.
  void NoteFollowedPush() { ++spent_signals_; }
  void NoteFailedPush() { spent_signals_ = 0; }
  // Returns false if the signal is probably that of such a push.
  bool NoteSignal() {
    if (spent_signals_ == 0) return announced_ = true;
    --spent_signals_;
    return false;
  }
  void NotePopSent() { announced_ = false; }
  void NoteEmpty() { busy_ = false; }
  // A push to a list with elements sends no signal, so the count may be why the guess was wrong.
  void NoteProbeFoundElements() {
    busy_ = true;
    announced_ = false;
    spent_signals_ = 0;
  }
  void NoteProbeCost(bool costly) { costly_ = costly; }

 private:
  bool busy_ = true;
  bool announced_ = false;
  bool costly_ = false;
  size_t spent_signals_ = 0;
};

}  // namespace kdb::blocking
