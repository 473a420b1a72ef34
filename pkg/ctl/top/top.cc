#include "pkg/ctl/top/top.h"

#include <fmt/format.h>

#include <chrono>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "pkg/base/random.h"
#include "pkg/base/status.h"
#include "pkg/base/text.h"
#include "pkg/ctl/printable.h"
#include "pkg/ctl/top/top_view.h"
#include "pkg/rpc/meta_client.h"

namespace kdb::ctl {
namespace {

constexpr std::chrono::milliseconds kRefreshTimeout{2000};  // Ctrl-C may take this long

// Draws over the last frame, without wrapping lines. A low screen gets fewer slots and keys.
std::string TopFrame(const std::string& title, const metapb::ListWeightsReply& reply, size_t rows,
                     size_t height) {
  std::string page = title + TopText(reply, rows);
  while (LinesOf(page).size() >= height && rows > 1) page = title + TopText(reply, --rows);
  std::vector<std::string_view> lines = LinesOf(page);
  if (lines.size() >= height && height > 1) {
    lines.resize(height - 1);
    lines.back() = "... kdbctl top --once shows all";
  }
  std::string frame = "\x1b[H\x1b[?7l";
  for (const std::string_view line : lines) frame += fmt::format("{}\x1b[K\n", line);
  return frame + "\x1b[J\x1b[?7h";
}

}  // namespace

absl::Status ShowTop(WeightsSource source, Output output, const TopArgs& args, Terminal& terminal) {
  KDB_ASSIGN_OR_RETURN(metapb::ListWeightsReply shown, source());
  if (output == Output::kJson || args.once || terminal.Rows() == 0) {
    terminal.Print(output == Output::kJson ? TopJson(shown, args.rows) : TopText(shown, args.rows));
    return absl::OkStatus();
  }
  const std::string usual =
      fmt::format("Every {} s, until Ctrl-C. LOAD is the share of one core.\n", args.interval_s);
  terminal.Print(std::string(terminal.Rows(), '\n'));  // earlier output stays in the scrollback
  for (std::string title = usual;;) {
    terminal.Print(TopFrame(title, shown, args.rows, terminal.Rows()));
    if (!terminal.Pause(std::chrono::seconds(args.interval_s))) return absl::OkStatus();
    absl::StatusOr<metapb::ListWeightsReply> next = source();
    title = next.ok() ? usual
                      : fmt::format("These figures are old: {}\n",
                                    Printable(std::string(next.status().message())));
    if (next.ok()) shown = *std::move(next);
  }
}

absl::Status RunTop(const ClusterOptions& options, const TopArgs& args, Terminal& terminal) {
  rpc::MetaClient meta(options.ForMeta(), Random(SystemSeed()));
  std::chrono::milliseconds timeout = options.timeout;
  const auto source = [&] {
    auto reply = meta.ListWeights(/*slot_stats=*/false, std::exchange(timeout, kRefreshTimeout));
    if (reply.ok()) meta.Learn(rpc::MetaServersOf(reply->catalog()));
    return reply;
  };
  return ShowTop(source, options.output, args, terminal);
}

}  // namespace kdb::ctl
