// Runs a kv server's mover on a thread of its own, with its connections to other groups. Reading
// slots from the disk then holds up neither Raft nor clients.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "pkg/base/mutex.h"
#include "pkg/member/environment.h"
#include "pkg/net/loop.h"
#include "pkg/routing/frame_shard_link.h"
#include "pkg/server/moves/mover.h"

namespace kdb::server {

// Thread-safe. It outlives every source that was attached.
class MoverThread {
 public:
  // `env` outlives it. `on_news` says that meta should get a report now; it must not block.
  MoverThread(const MoverOptions& options, const member::Environment& env, tls::Policy tls,
              std::function<void()> on_news);
  ~MoverThread() { Detach(); }

  // Moves slots for `source` until Detach. SetCatalog has to follow.
  void Attach(MoveSource& source, uint64_t gid);
  // When it returns, the source is no longer used. Safe to repeat.
  void Detach();
  void SetCatalog(catalog::Catalog catalog);
  void FillReport(metapb::ReportRequest& report) const;

 private:
  void SetReports(std::vector<metapb::MoveReport> reports);

  const MoverOptions options_;
  const member::Environment& env_;
  const std::function<void()> on_news_;

  mutable Mutex mu_;
  std::vector<metapb::MoveReport> reports_ ABSL_GUARDED_BY(mu_);

  // Used on the loop, which is declared last so that it stops first.
  std::unique_ptr<routing::FrameShardLinkFactory> links_;
  std::unique_ptr<Mover> mover_;
  net::Loop loop_;
};

}  // namespace kdb::server
