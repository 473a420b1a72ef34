// Commands that the proxy answers itself (routes kProxy and kCatalog): a table from the name in the
// command table to a handler. A family adds a function like ClientRows() in its own file, and its
// name to AllRows() in local_command.cc.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "pkg/base/clock.h"
#include "pkg/proxy/auth/denial_log.h"
#include "pkg/proxy/auth/users.h"
#include "pkg/proxy/catalog_admin.h"
#include "pkg/proxy/client_request.h"
#include "pkg/proxy/diagnostics/command_usage.h"
#include "pkg/proxy/proxy_info.h"
#include "pkg/proxy/push/tracking_options.h"
#include "pkg/redis/command.h"
#include "pkg/resp/reply_writer.h"
#include "pkg/routing/reply.h"

namespace kdb::proxy {

// CLIENT REPLY. kSkipNext becomes kSkip at the end of the command that sets it, and kSkip becomes
// kOn after one command.
enum class ReplyMode : uint8_t { kOn, kOff, kSkipNext, kSkip };

// What a connection knows of its client.
struct ClientInfo {
  uint64_t id = 0;
  std::string address;        // host:port of the peer
  std::string local_address;  // ours
  std::string name;
  std::string lib_name;
  std::string lib_version;
  Clock::Duration since{};  // monotonic
  Clock::Duration last_command_at{};
  std::string_view last_command = "NULL";  // of the command table
  resp::Version version = resp::Version::kResp2;
  uint8_t database = 0;
  bool tls = false;
  Login login;
  bool authenticated = false;
  bool admitted = false;  // it has passed protected mode with a login, and is not checked again
  bool blocked = false;
  bool paused = false;  // CLIENT PAUSE holds its command back
  ReplyMode reply_mode = ReplyMode::kOn;
  bool no_evict = false;
  bool no_touch = false;
  int fd = -1;
  int queued = -1;  // commands since MULTI; -1: none is open. As of the last look
  size_t input_bytes = 0;
  size_t output_bytes = 0;
  std::array<size_t, 3> subscriptions{};  // channels, patterns, shard channels
  TrackingOptions tracking;
  bool redirect_target = false;  // another client has named it with REDIRECT
  bool monitor = false;

  bool subscribed() const { return subscriptions[0] + subscriptions[1] + subscriptions[2] > 0; }
};

// The process, as commands see it. Thread-safe.
struct ProxyContext {
  const ProxyInfo& info;
  Users& users;
  DenialLog& denials;
  CatalogAdmin& catalog;
  const Clock& clock;
  ClientDirectory& clients;
  ClusterClients& cluster_clients;
};

// One command of one client, on its connection's thread. The handler appends one reply to `reply`,
// or calls Later and appends none.
class LocalCall {
 public:
  // Reply now or Later's: exactly one encoded reply.
  using Done = absl::AnyInvocable<void(std::string reply)>;
  // One encoded reply per shard group that owns slots, or an error alone.
  using ShardsDone = routing::RepliesDone;
  // Runs a command at every shard group, in order with the client's other commands. It may be
  // called again from `done`, which is dropped with the connection.
  using ShardsRunner = std::function<void(const redis::Command& command,
                                          std::vector<std::string_view> args, ShardsDone done)>;

  virtual ~LocalCall() = default;

  // The answer comes later; Done may be called on any thread, or dropped with the server. The
  // version is the present one.
  virtual Done Later() = 0;
  // Runs a read at every shard group; `args` begins with its name. `done` is called on the
  // connection's thread within kShardsPatience (local_shards.h), also when no answer came, or
  // dropped with the thread.
  virtual void AskShards(const redis::Command& command, std::vector<std::string_view> args,
                         ShardsDone done) = 0;
  // The same for a command without arguments, at the group that has the client's database. It
  // needs MayHaveLimit. `done` is dropped with the connection, so it may use Shards().
  virtual void AskDatabase(const redis::Command& command, ShardsDone done) = 0;
  // Whether one group has all of the client's database.
  virtual bool MayHaveLimit() const = 0;
  // Runs a command at the shard groups that its row routes it to, in database 0. `done` gets one
  // reply, or is dropped with the connection.
  virtual void TellShards(const redis::Command& command, std::vector<std::string_view> args,
                          Done done) = 0;
  // The same in the client's database.
  virtual void TellDatabase(const redis::Command& command, std::vector<std::string_view> args,
                            Done done) = 0;
  // For a command that takes several steps at the shard groups. The result outlives this call.
  virtual ShardsRunner Shards() = 0;
  // Queries meta; `done` is called as that of AskShards.
  virtual void AskMeta(CatalogAdmin::QueryDone done) = 0;
  // Has every I/O thread add its newest counts to the totals; `done` is called as that of
  // AskShards.
  virtual void CollectCounts(absl::AnyInvocable<void()> done) = 0;
  // Replaces the client's tracking options. `done` gets the reply, or is dropped with the client.
  virtual void Track(TrackingOptions options, Done done) = 0;
  // Makes the client a monitor. Returns false in a transaction.
  virtual bool Monitor() = 0;
  // The connection is closed after this reply.
  virtual void CloseAfterReply() = 0;
  // Appends to the same reply as `reply`, in the client's version as it is now: for commands that
  // change it.
  virtual resp::ReplyWriter Writer() = 0;

  const redis::Command& command;
  std::span<const std::string_view> args;
  ClientInfo& client;
  const ProxyContext& proxy;
  UsageTotals& usage;  // of all clients
  resp::ReplyWriter& reply;

 protected:
  LocalCall(const redis::Command& command, std::span<const std::string_view> args,
            ClientInfo& client, const ProxyContext& proxy, UsageTotals& usage,
            resp::ReplyWriter& reply)
      : command(command), args(args), client(client), proxy(proxy), usage(usage), reply(reply) {}
};

using LocalHandler = void (*)(LocalCall& call);

struct LocalRow {
  std::string_view name;  // "ping", "client|setname"
  LocalHandler handler;
};

// nullptr: no row. Thread-safe.
LocalHandler FindLocalHandler(std::string_view name);

// HELP of the command in args[0].
void ReplyHelp(LocalCall& call);
// Replies with the error for a subcommand that has too many arguments.
void ReplyBadSubcommand(LocalCall& call);
// Answers CLUSTER SLOT-STATS.
void ReplySlotStats(LocalCall& call);
// A line of CLIENT LIST.
std::string DescribeClient(const ClientInfo& client, Clock::Duration now);
// Whether Redis has this type of client. `type` is in lower case.
bool IsClientType(std::string_view type);

// What a client may call itself and its library: each connection keeps it.
inline constexpr size_t kMaxNameBytes = 4 << 10;
// An error's text if `name` cannot be taken for `what`, else empty.
std::string CheckName(std::string_view what, std::string_view name);

// The families.
std::span<const LocalRow> ConnectionRows();   // local_connection.cc
std::span<const LocalRow> CatalogRows();      // local_catalog.cc
std::span<const LocalRow> ClientRows();       // local_client.cc
std::span<const LocalRow> ClusterRows();      // local_cluster.cc
std::span<const LocalRow> ConfigRows();       // local_config.cc
std::span<const LocalRow> ReplicationRows();  // local_replication.cc
std::span<const LocalRow> ServerRows();       // local_server.cc

std::span<const LocalRow> AclRows();            // local_acl.cc
std::span<const LocalRow> ClientControlRows();  // local_client_control.cc
std::span<const LocalRow> DiagnosticRows();     // local_diagnostics.cc
std::span<const LocalRow> HotkeysRows();        // local_hotkeys.cc
std::span<const LocalRow> TrackingRows();       // local_tracking.cc

}  // namespace kdb::proxy
