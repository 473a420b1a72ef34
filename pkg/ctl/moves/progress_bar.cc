#include "pkg/ctl/moves/progress_bar.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "pkg/ctl/printable.h"

namespace kdb::ctl {
namespace {

constexpr size_t kBarCells = 20;
constexpr std::chrono::seconds kLineAfterChange{1};
constexpr std::chrono::seconds kLineWithoutChange{10};

}  // namespace

ProgressBar::~ProgressBar() {
  if (drawn_) terminal_.PrintError("\n");
}

void ProgressBar::Show(const Progress& progress) {
  const bool done = progress.state == Progress::State::kDone;
  if (done && !drawn_ && !printed_.has_value()) return;
  const SteadyTime now = terminal_.Now();
  total_ = std::max(total_, progress.slots_left);
  if (done_ != total_ - progress.slots_left) advanced_ = now;
  done_ = total_ - progress.slots_left;
  if (const size_t columns = terminal_.Columns(); columns > 0) {
    return Redraw(Describe(progress), columns);
  }
  const std::string state = fmt::format("{} {}", done_, progress.waits_for);
  const auto pause = state == printed_state_ ? kLineWithoutChange : kLineAfterChange;
  if (!done && printed_.has_value() && now - *printed_ < pause) return;
  printed_ = now;
  printed_state_ = state;
  terminal_.PrintError(Describe(progress) + "\n");
}

// Slots change owner in portions. Until the first one has, the keys sent give the rate.
std::optional<std::chrono::seconds> ProgressBar::TimeLeft(const Progress& progress) const {
  const SteadyTime now = terminal_.Now();
  double left = 0;
  if (done_ > 0) {
    const double per_slot = Seconds(advanced_ - start_) / static_cast<double>(done_);
    left = per_slot * static_cast<double>(progress.slots_left) - Seconds(now - advanced_);
  } else if (progress.keys_sent > 0 && progress.keys_left > progress.keys_sent) {
    left = Seconds(now - start_) * static_cast<double>(progress.keys_left - progress.keys_sent) /
           static_cast<double>(progress.keys_sent);
  }
  if (left <= 0) return std::nullopt;
  return std::chrono::seconds(static_cast<int64_t>(std::ceil(left)));
}

std::string ProgressBar::Describe(const Progress& progress) const {
  std::string text = fmt::format("{}/{} slots", done_, total_);
  if (progress.state == Progress::State::kDone) {
    const auto taken = std::chrono::ceil<std::chrono::seconds>(terminal_.Now() - start_);
    return fmt::format("{} in {}", text, TimeText(taken));
  }
  if (!progress.waits_for.empty())
    return fmt::format("{}, waiting for {}", text, progress.waits_for);
  text += fmt::format(", {:.1f} MB/s", static_cast<double>(progress.bytes_per_second) / 1e6);
  if (const auto left = TimeLeft(progress)) text += fmt::format(", {} left", TimeText(*left));
  return text;
}

void ProgressBar::Redraw(const std::string& text, size_t columns) {
  const size_t cells = total_ == 0 ? kBarCells : kBarCells * done_ / total_;
  std::string line = fmt::format("[{:-<{}}] {}", std::string(cells, '#'), kBarCells, text);
  // A line that wraps cannot be redrawn. The text matters more than the bar.
  if (line.size() >= columns) line = text.substr(0, columns - 1);
  terminal_.PrintError(fmt::format("\r{}\x1b[K", line));
  drawn_ = true;
}

}  // namespace kdb::ctl
