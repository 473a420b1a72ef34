// Shows how far moves have come, and estimates the time left.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>
#include <string>

#include "pkg/ctl/moves/move_progress.h"
#include "pkg/ctl/terminal.h"

namespace kdb::ctl {

// On a terminal it redraws one line. Elsewhere it prints plain lines: at most one a second when
// the slots or the reason to wait change, and otherwise one every 10 s.
class ProgressBar {
 public:
  ProgressBar(Terminal& terminal, size_t slots)
      : terminal_(terminal), start_(terminal.Now()), total_(slots) {}
  // Ends the line that it has drawn.
  ~ProgressBar();
  ProgressBar(const ProgressBar&) = delete;
  ProgressBar& operator=(const ProgressBar&) = delete;

  // Shows nothing if the first call already says done.
  void Show(const Progress& progress);

 private:
  std::optional<std::chrono::seconds> TimeLeft(const Progress& progress) const;
  std::string Describe(const Progress& progress) const;
  void Redraw(const std::string& text, size_t columns);

  Terminal& terminal_;
  const SteadyTime start_;
  size_t total_;         // slots
  size_t done_ = 0;      // slots
  SteadyTime advanced_;  // when done_ changed last
  bool drawn_ = false;
  std::optional<SteadyTime> printed_;  // the last plain line
  std::string printed_state_;
};

}  // namespace kdb::ctl
