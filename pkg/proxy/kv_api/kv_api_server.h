// The KV API's listener and its connections, on as few I/O threads as carry the load.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "pkg/proxy/acceptor.h"
#include "pkg/proxy/io_thread.h"

namespace kdb::proxy {

// Created and destroyed while the threads do not run.
class KvApiServer {
 public:
  // They outlive the server.
  KvApiServer(const std::vector<IoThread*>& threads, IoShared& shared, size_t max_key_bytes,
              size_t max_value_bytes, size_t max_output_bytes);
  ~KvApiServer();

  // As Acceptor's.
  absl::Status Listen(const std::string& address) { return acceptor_.Listen(address); }
  int port() const { return acceptor_.port(); }

  // --- From any thread.

  void Start() { acceptor_.Start(); }
  void StopAccepting() { acceptor_.Stop(); }
  // Answers the calls that come until the clients know, then closes. To be called after
  // IoThread::KeepClients on all threads; they are not drained before it is done.
  void Drain();
  // Closes what there is. It is done when the threads have stopped.
  void Stop();

 private:
  class Share;  // one thread's part

  std::vector<std::unique_ptr<Share>> shares_;
  uint64_t next_id_ = 0;
  Acceptor acceptor_;
};

}  // namespace kdb::proxy
