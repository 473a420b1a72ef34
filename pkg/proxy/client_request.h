// CLIENT LIST, KILL, UNBLOCK, PAUSE and UNPAUSE, in a form that any proxy can run on its clients.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "pkg/base/clock.h"
#include "pkg/proxy/proxy_info.h"

namespace kdb::proxy {

// Longer times would overflow the clock's nanoseconds.
inline constexpr std::chrono::milliseconds kLongestPause = std::chrono::hours(24 * 365 * 100);

// A client must match all fields that are set.
struct ClientFilter {
  std::vector<uint64_t> ids = {};  // sorted and distinct; empty: any
  uint64_t except_id = 0;
  std::optional<std::string> address = {};
  std::optional<std::string> local_address = {};
  std::optional<std::string> type = {};  // in lower case
  std::optional<std::string> user = {};
  int64_t min_age_seconds = 0;

  bool Matches(const ClientInfo& client, Clock::Duration now) const;
};

struct ClientRequest {
  // Other proxies read these values.
  enum class Verb : uint8_t {
    kList = 1,
    kKill = 2,
    kUnblock = 3,
    kUnblockWithError = 4,
    kPauseWrites = 5,
    kPauseAll = 6,
    kUnpause = 7,
  };

  Verb verb = Verb::kList;
  ClientFilter filter;                   // to unblock, it has one id and nothing else
  std::chrono::milliseconds pause = {};  // its length, up to kLongestPause
};

struct ClientAnswer {
  struct Line {
    uint64_t id;
    std::string text;  // without its end
  };

  uint64_t count = 0;            // of the clients that were listed, killed or unblocked
  std::vector<Line> lines = {};  // of CLIENT LIST, by id
  uint64_t missing_proxies = 0;  // that did not answer in time; ClusterClients sets it

  void Add(ClientAnswer other);
};
using ClientAnswerDone = absl::AnyInvocable<void(ClientAnswer answer)>;

std::string EncodeClientRequest(const ClientRequest& request);
// Returns nothing for bytes that are malformed, or of a later release.
std::optional<ClientRequest> DecodeClientRequest(std::string_view bytes);

// Runs the request on this proxy's clients. `done` may be called on any thread. `clients` and
// `clock` outlive that call.
void RunClientRequest(const ClientRequest& request, ClientDirectory& clients, ClientPause& pause,
                      const Clock& clock, ClientAnswerDone done);

// The clients of all proxies. Thread-safe.
class ClusterClients {
 public:
  virtual ~ClusterClients() = default;
  // Runs the request of the client `caller`, whose rights were checked. `done` gets the sum of the
  // proxies that answer in time. It is called on any thread, or dropped with the server.
  virtual void Run(uint64_t caller, ClientRequest request, ClientAnswerDone done) = 0;
};

}  // namespace kdb::proxy
