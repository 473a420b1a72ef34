#include "pkg/migrate/follow/cutover/shutdown_watch.h"

#include "absl/strings/match.h"

namespace kdb::migrate::follow {
namespace {

constexpr Millis kPingInterval(200);
constexpr Millis kDownTime(2000);  // a supervisor would restart the server within it
constexpr Millis kLongestSilence(15'000);
constexpr std::string_view kShutDown = "the source was shut down";

}  // namespace

ShutdownWatch::ShutdownWatch(Runtime& runtime, const Access& access, const Primaries& primaries)
    : runtime_(runtime), access_(access), last_up_(runtime.clock().Now()) {
  for (const Primary* primary : primaries) {
    servers_.push_back({primary, primary->NewPeer(), last_up_});
  }
  worker_ = runtime.Start([this] { return Step(); });
}

bool ShutdownWatch::IsCauseOf(const absl::Status& status) {
  return absl::IsCancelled(status) && MessageOf(status) == kShutDown;
}

bool ShutdownWatch::IsDown(Server& server) {
  const bool answers = server.peer.CallOrError({"INFO", "replication"}).ok();
  const bool refuses =
      !answers && absl::StrContains(access_.dial(server.peer.address()).status().message(),
                                    "onnection refused");
  const SteadyTime now = runtime_.clock().Now();
  server.is_lost |= now - server.seen > kLongestSilence;
  if (answers || refuses) server.seen = now;
  return refuses && !server.is_lost;
}

absl::StatusOr<Millis> ShutdownWatch::Step() {
  for (Server& server : servers_) {
    if (!IsDown(server)) last_up_ = runtime_.clock().Now();
  }
  if (runtime_.clock().Now() - last_up_ < kDownTime) return kPingInterval;
  for (const Server& server : servers_) KDB_RETURN_IF_ERROR(server.primary->CheckReplicas());
  return absl::CancelledError(std::string(kShutDown));
}

}  // namespace kdb::migrate::follow
