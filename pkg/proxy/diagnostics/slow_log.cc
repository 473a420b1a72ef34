#include "pkg/proxy/diagnostics/slow_log.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/base/coding.h"

namespace kdb::proxy {
namespace {

constexpr size_t kLoggedArguments = 32;
constexpr size_t kLoggedArgumentBytes = 128;

// The last place says how many are left out.
size_t KeptArguments(size_t arguments) {
  return arguments > kLoggedArguments ? kLoggedArguments - 1 : arguments;
}

}  // namespace

size_t PublicArguments(const redis::Command& command, size_t arguments) {
  if (!command.is(redis::kHasSecrets)) return arguments;
  return command.name.find('|') == std::string_view::npos ? 1 : 2;
}

// The number of arguments, then the full length and the first bytes of each one that is kept.
void PackRequest(const redis::Command& command, std::span<const std::string_view> args,
                 std::string& out) {
  const size_t kept = KeptArguments(args.size());
  const size_t shown = PublicArguments(command, args.size());
  auto argument = [&](size_t i) { return i < shown ? args[i] : std::string_view("(redacted)"); };
  size_t bytes = sizeof(uint32_t) * (1 + kept);
  for (size_t i = 0; i < kept; ++i) bytes += std::min(argument(i).size(), kLoggedArgumentBytes);
  out.resize(bytes);
  StoreLittle(out.data(), static_cast<uint32_t>(args.size()));
  char* at = out.data() + sizeof(uint32_t);
  for (size_t i = 0; i < kept; ++i) {
    const std::string_view text = argument(i);
    StoreLittle(at, static_cast<uint32_t>(text.size()));
    at += sizeof(uint32_t);
    at += text.copy(at, kLoggedArgumentBytes);
  }
}

std::vector<std::string> UnpackRequest(std::string_view packed) {
  ByteReader in(packed);
  const size_t count = in.Little<uint32_t>();
  std::vector<std::string> args;
  while (args.size() < KeptArguments(count)) {
    const size_t length = in.Little<uint32_t>();
    std::string& text = args.emplace_back(in.Bytes(std::min(length, kLoggedArgumentBytes)));
    if (length > text.size()) text += fmt::format("... ({} more bytes)", length - text.size());
  }
  if (count > args.size()) {
    args.push_back(fmt::format("... ({} more arguments)", count - args.size()));
  }
  return args;
}

void SlowLog::Add(Entry entry) {
  MutexLock lock(mu_);
  entry.id = next_id_++;
  entries_.push_front(std::move(entry));
  if (entries_.size() > max_entries_) entries_.pop_back();
}

std::vector<SlowLog::Entry> SlowLog::Newest(size_t count) const {
  MutexLock lock(mu_);
  const auto taken = static_cast<ptrdiff_t>(std::min(count, entries_.size()));
  return {entries_.begin(), entries_.begin() + taken};
}

size_t SlowLog::size() const {
  MutexLock lock(mu_);
  return entries_.size();
}

void SlowLog::Clear() {
  MutexLock lock(mu_);
  entries_.clear();
}

size_t SlowLog::max_entries() const {
  MutexLock lock(mu_);
  return max_entries_;
}

void SlowLog::SetMaxEntries(size_t max_entries) {
  MutexLock lock(mu_);
  max_entries_ = max_entries;
  if (entries_.size() > max_entries) entries_.resize(max_entries);
}

void SlowLog::AddSpike(const std::string& event, Spike spike) {
  MutexLock lock(mu_);
  auto& [spikes, max_millis] = events_[event];
  max_millis = std::max(max_millis, spike.millis);
  if (!spikes.empty() && spikes.back().unix_seconds == spike.unix_seconds) {
    spikes.back().millis = std::max(spikes.back().millis, spike.millis);
    return;
  }
  spikes.push_back(spike);
  if (spikes.size() > kMaxLatencySpikes) spikes.pop_front();
}

SlowLog::Events SlowLog::events() const {
  MutexLock lock(mu_);
  return events_;
}

size_t SlowLog::ClearEvents(std::span<const std::string_view> names) {
  MutexLock lock(mu_);
  return std::erase_if(events_, [names](const auto& event) {
    return names.empty() || std::find(names.begin(), names.end(), event.first) != names.end();
  });
}

}  // namespace kdb::proxy
