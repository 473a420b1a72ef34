#include "operator/kube/watcher.h"

#include <algorithm>
#include <utility>

#include "pkg/base/status.h"

namespace kdb::kube {
namespace {

using std::chrono::milliseconds;

// Jitter makes each pause up to twice as long.
constexpr milliseconds kFirstPause{800};
constexpr milliseconds kLongestPause{30'000};
constexpr milliseconds kLongestRetryAfter{300'000};
// A step that lasts this long has worked, however it ends.
constexpr std::chrono::seconds kSteady{30};

}  // namespace

Watcher::Watcher(Environment env, const Kind& kind, Selection selection, Random random)
    : env_(std::move(env)), kind_(kind), selection_(std::move(selection)), random_(random) {}

std::optional<milliseconds> Watcher::Step() {
  absl::Status status = version_.empty() ? List() : absl::OkStatus();
  const Clock::Duration start = env_.clock.Monotonic();
  if (status.ok()) status = Watch();
  if (absl::IsCancelled(status)) return std::nullopt;
  // Only a version that is too old needs a new list, which is costly for the API server.
  if (absl::IsOutOfRange(status)) version_.clear();
  Report(absl::IsOutOfRange(status) ? absl::OkStatus() : status);
  if (env_.clock.Monotonic() - start >= kSteady) {
    backoff_ = milliseconds(0);
    if (status.ok()) return backoff_;
  }
  backoff_ = std::clamp(2 * backoff_, kFirstPause, kLongestPause);
  const milliseconds jitter(random_.Uniform(backoff_.count()));
  return std::max(backoff_ + jitter,
                  std::min<milliseconds>(RetryAfter(status), kLongestRetryAfter));
}

absl::Status Watcher::List() {
  Json items = Json::array();
  Selection selection = selection_;
  std::string version;
  do {
    KDB_ASSIGN_OR_RETURN(Json page, env_.api.List(kind_, selection));
    for (Json& item : page["items"]) items.push_back(Trimmed(kind_, std::move(item)));
    selection.page = TextAt(page, "/metadata/continue");
    version = TextAt(page, "/metadata/resourceVersion");
  } while (!selection.page.empty());
  for (const Object& object : env_.store.Replace(kind_, selection_.ns, items)) {
    env_.on_change(kind_, *object);
  }
  version_ = version;
  synced_ = true;
  Report(absl::OkStatus());
  return absl::OkStatus();
}

absl::Status Watcher::Watch() {
  const std::string from = version_;
  return env_.api.Watch(kind_, selection_, from, [&](const std::string& type, const Json& object) {
    Report(absl::OkStatus());
    version_ = TextAt(object, "/metadata/resourceVersion");
    if (type == "BOOKMARK") return;
    if (type == "DELETED") {
      env_.store.Remove(kind_, object);
    } else {
      env_.store.Put(kind_, object);
    }
    env_.on_change(kind_, object);
  });
}

void Watcher::Report(const absl::Status& status) {
  std::string error(status.message());
  if (error == error_) return;
  if (error_.empty()) env_.failing.Increment();
  if (error.empty()) {
    env_.failing.Decrement();
  } else {
    env_.logger->warn("cannot watch {}: {}", kind_.plural, error);
  }
  error_ = std::move(error);
}

}  // namespace kdb::kube
