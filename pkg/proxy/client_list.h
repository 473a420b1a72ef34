// The clients of all I/O threads, for commands that act on other clients.
#pragma once

#include <functional>
#include <vector>

#include "pkg/base/mutex.h"
#include "pkg/proxy/io_thread.h"
#include "pkg/proxy/proxy_info.h"

namespace kdb::proxy {

// Thread-safe.
class ClientList final : public ClientDirectory {
 public:
  // They outlive this, or are taken back by SetThreads({}).
  void SetThreads(std::vector<IoThread*> threads);
  void Unblock(uint64_t id, bool with_error, absl::AnyInvocable<void(bool)> done) override;
  BlockedCounts blocked() override;
  void List(absl::AnyInvocable<void(std::vector<ClientInfo>)> done) override;
  void Kill(std::function<bool(const ClientInfo&)> matches,
            absl::AnyInvocable<void(size_t)> done) override;

  // Runs on the connection's thread, and returns whether the connection counts.
  using Visitor = std::function<bool(Connection&)>;
  // Both call `done` on any thread, after all visits.
  void VisitAll(Visitor visit, absl::AnyInvocable<void(size_t counted)> done);
  void VisitOne(uint64_t id, Visitor visit, std::function<void(bool counted)> done);

 private:
  // `id` 0 stands for all clients.
  void Visit(uint64_t id, Visitor visit, absl::AnyInvocable<void(size_t counted)> done);

  Mutex mu_;
  std::vector<IoThread*> threads_ ABSL_GUARDED_BY(mu_);
};

}  // namespace kdb::proxy
