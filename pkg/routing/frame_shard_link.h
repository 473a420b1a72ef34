// Command streams to kv servers over the frame protocol (pkg/net, proto/shard.proto).
#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>

#include "pkg/net/connection.h"
#include "pkg/net/intake.h"
#include "pkg/routing/shard_link.h"
#include "proto/catalog.pb.h"

namespace kdb::routing {

// Used on the thread of `dialer`, on which links call their handlers too. Keeps a connection open
// to every member of every group, so that the next leader is there when the last one is gone.
class FrameShardLinkFactory final : public ShardLinkFactory {
 public:
  // `client` names this proxy in the servers' logs. `dialer` outlives the factory and its links. At
  // most `max_held` members have a connection; of the others the addresses are looked up.
  // `replies` bounds the large replies that links are reading, and outlives them; null: no bound.
  // A read's reply that is far above `max_read_bytes` is dropped while it arrives.
  FrameShardLinkFactory(net::Dialer& dialer, std::string client, size_t max_held,
                        net::Intake* replies = nullptr, size_t max_read_bytes = SIZE_MAX);
  ~FrameShardLinkFactory() override;

  // Before the first link. The servers tell meta that this proxy serves (shardpb::Hello).
  void NameProxy(const std::string& proxy, const std::string& address);
  // The one that is in use: servers refuse proxies of another cluster.
  void SetCatalog(const catalog::Catalog& catalog);
  // Connects to members to which nothing is open. To be called every now and then.
  void Hold();

  std::unique_ptr<ShardLink> Connect(uint64_t gid, const std::string& address,
                                     ShardLinkHandler& handler) override;

 private:
  class Link;
  struct Member {
    std::unique_ptr<Link> waiting;               // for its use
    std::weak_ptr<net::Connection> in_use = {};  // or it was: the newest that was taken
  };

  std::unique_ptr<Link> Dial(uint64_t gid, const std::string& address);

  net::Dialer& dialer_;
  const std::string client_;
  const size_t max_held_;
  net::Intake* const replies_;
  const size_t max_read_bytes_;
  std::string cluster_id_;
  std::string proxy_;
  std::string proxy_address_;
  std::map<std::pair<uint64_t, std::string>, Member> members_;  // by group and address
};

}  // namespace kdb::routing
