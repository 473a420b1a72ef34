// Where the servers are that this one speaks to, by name. What was found last is used at once, and
// looked up again beside that: connections do not depend on a name server that is slow or dead.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "pkg/base/clock.h"
#include "pkg/net/name_client.h"

namespace kdb::net {

// Not thread-safe: used on the client's loop.
class Names {
 public:
  // Hears what becomes known until one look-up has ended.
  class Listener {
   public:
    virtual ~Listener() = default;
    // All that is known now.
    virtual void OnFound(const IpAddresses& addresses) = 0;
    // What was known before still is.
    virtual void OnNotFound(const absl::Status& why) = 0;
  };
  struct Answer {
    IpAddresses addresses;  // as far as known, the best first
    absl::Status error;     // of the last look-up
    bool pending = false;   // there will be a newer one
  };

  // A name is not looked up more often than so.
  static constexpr std::chrono::milliseconds kAskEvery{500};
  static constexpr size_t kMaxNames = 4096;  // beyond, the one that was of no use for longest goes

  // `clock` outlives it.
  Names(std::unique_ptr<NameClient> client, const Clock& clock);

  // `listener` is told if an answer is pending.
  Answer Ask(const std::string& host, std::weak_ptr<Listener> listener);
  // Has it looked up if nothing is known.
  void Prepare(const std::string& host);
  // A connection could be made: this one first from now on, while name servers name it.
  void NoteOpened(const std::string& host, const asio::ip::address& address);
  // The result of the last successful look-up.
  IpAddresses Found(const std::string& host) { return Of(host).found; }
  // A process that has this name, by its own look-up, has come from there. The address is used for
  // a pod's name, which name servers learn late, and for a name whose look-ups have all failed.
  void NoteHeard(const std::string& host, const asio::ip::address& address);

 private:
  struct Name {
    IpAddresses found;  // by the last look-up that found any
    std::optional<asio::ip::address> heard;
    Clock::Duration heard_at{};
    absl::Status error;
    std::optional<Clock::Duration> asked_at;
    Clock::Duration used_at{};
    bool asking = false;
    std::vector<std::weak_ptr<Listener>> listeners;
  };

  Name& Of(const std::string& host);
  void LookUp(const std::string& host, Name& name);
  IpAddresses Known(const std::string& host, const Name& name) const;
  static void Tell(std::vector<std::weak_ptr<Listener>> listeners, absl::Status error,
                   IpAddresses known);
  void OnAnswer(const std::string& host, absl::StatusOr<IpAddresses> found);

  const Clock& clock_;
  std::map<std::string, Name> names_;
  std::unique_ptr<NameClient> client_;  // last: its answers need the rest
};

}  // namespace kdb::net
