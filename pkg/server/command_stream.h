// Command streams of proxies (proto/shard.proto), handed to the replica of this server.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "pkg/base/mutex.h"
#include "pkg/base/periodic.h"
#include "pkg/net/connection.h"
#include "pkg/net/intake.h"
#include "pkg/net/loop.h"
#include "pkg/obs/metrics.h"
#include "pkg/server/kv_replica.h"
#include "proto/meta.pb.h"
#include "proto/shard.pb.h"

namespace kdb::server {

// Thread-safe. Streams are refused with UNAVAILABLE while no replica is attached.
class CommandService {
 public:
  // `loop` is the one that its connections run on.
  // Large requests take turns within `max_request_bytes` (net::Intake), until they are answered.
  CommandService(net::Loop& loop, const Clock& clock, size_t max_request_bytes,
                 obs::Registry& metrics);

  // `replica` must stay valid until Detach returned.
  void Attach(KvReplica* replica, const std::string& cluster_id, uint64_t gid);
  // Ends all streams; none calls the replica any more. Not from the loop.
  void Detach();
  // Leadership changed: streams are told when this replica leads no more.
  void AnnounceLeader();
  // Adds the proxies that have a stream to a report for meta.
  void FillReport(metapb::ReportRequest& report) const;

  // A proxy's new connection, on the loop; for net::Listener.
  std::unique_ptr<net::Handler> Open(std::shared_ptr<net::Connection> connection, bool quarantined);

 private:
  class Stream;

  absl::Status Admit(const Stream* stream, const shardpb::Hello& hello);
  void ReassureAll();

  net::Loop& loop_;
  const Clock& clock_;
  const std::shared_ptr<net::Intake> requests_;  // shared with streams, which the loop destroys
  obs::Gauge& open_streams_;
  obs::Gauge& request_bytes_;
  obs::Gauge& reply_bytes_;
  obs::Gauge& waiting_streams_;
  mutable Mutex mu_;
  KvReplica* replica_ ABSL_GUARDED_BY(mu_) = nullptr;
  std::string cluster_id_ ABSL_GUARDED_BY(mu_);
  uint64_t gid_ ABSL_GUARDED_BY(mu_) = 0;
  std::vector<Stream*> streams_ ABSL_GUARDED_BY(mu_);
  std::map<const Stream*, shardpb::Hello> proxies_ ABSL_GUARDED_BY(mu_);  // hellos that name one
  Periodic reassure_;
};

}  // namespace kdb::server
