#include "pkg/proxy/diagnostics/monitors.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "pkg/proxy/diagnostics/slow_log.h"
#include "pkg/proxy/session/session.h"

namespace kdb::proxy {
namespace {

// Escapes as redis-cli does, so that the line has no line break and can be typed again.
void AppendEscaped(std::string_view text, std::string& out) {
  constexpr std::string_view kSpecial = "\\\"\n\r\t\a\b";
  constexpr std::string_view kLetters = "\\\"nrtab";
  for (const char c : text) {
    if (const size_t special = kSpecial.find(c); special != kSpecial.npos) {
      out.append({'\\', kLetters[special]});
    } else if (c >= ' ' && c <= '~') {
      out.push_back(c);
    } else {
      fmt::format_to(std::back_inserter(out), "\\x{:02x}", static_cast<unsigned char>(c));
    }
  }
}

}  // namespace

std::string MonitorLine(int64_t wall_ms, uint8_t database, std::string_view address,
                        const redis::Command& command, std::span<const std::string_view> args) {
  std::string line =
      fmt::format("+{}.{:06} [{} {}]", wall_ms / 1000, wall_ms % 1000 * 1000, database, address);
  const size_t shown = PublicArguments(command, args.size());
  size_t room = kMaxMonitoredBytes;
  for (size_t i = 0; i < args.size(); ++i) {
    if (room == 0) {
      line += fmt::format(" \"... ({} more arguments)\"", args.size() - i);
      break;
    }
    const std::string_view text = i < shown ? args[i] : "(redacted)";
    line += " \"";
    AppendEscaped(text.substr(0, room), line);
    if (text.size() > room) line += fmt::format("... ({} more bytes)", text.size() - room);
    line += '"';
    room -= std::min(room, std::max<size_t>(text.size(), 1));
  }
  return line + "\r\n";
}

void Monitors::Add(Session& session) {
  if (sessions_.insert(&session).second) ++hub_.clients;
  has_sessions_ = true;
}

void Monitors::Remove(Session& session) {
  hub_.clients -= sessions_.erase(&session);
  has_sessions_ = !sessions_.empty();
}

void Monitors::Show(std::string_view line) {
  if (lines_.empty()) executor_.Post([this] { Flush(); });
  lines_.append(line);
}

void Monitors::Flush() {
  const std::string lines = std::exchange(lines_, {});
  for (Monitors* thread : hub_.threads) thread->Take(lines);
}

void Monitors::Take(const std::string& lines) {
  if (!has_sessions_) return;
  if (backlog_bytes_ > kMaxMonitorBacklogBytes) {
    if (overrun_.exchange(true)) return;
    return executor_.Post([this] {
      overrun_ = false;
      for (Session* session : sessions_) session->CutOff();
    });
  }
  backlog_bytes_ += lines.size();
  executor_.Post([this, lines] {
    backlog_bytes_ -= lines.size();
    for (Session* session : sessions_) session->Push(lines);
  });
}

}  // namespace kdb::proxy
