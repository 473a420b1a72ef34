// Returns popped elements to their keys when no client reads them.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/clock.h"
#include "pkg/base/executor.h"
#include "pkg/base/lifetime.h"
#include "pkg/blocking/request.h"
#include "pkg/blocking/shards.h"
#include "pkg/obs/log.h"
#include "pkg/obs/metrics.h"

namespace kdb::blocking {

inline constexpr std::chrono::milliseconds kPutBackPause{250};
// While the waiting put-backs have more bytes, one that is refused is not sent again.
inline constexpr size_t kMaxPutBackBytes = 256 << 20;

// A put-back is sent until it may have run. Each loss is logged and counted. Not thread-safe: it
// is used on `executor`, which is the thread of `shards`.
class PutBacks {
 public:
  // All outlive it.
  PutBacks(Shards& shards, Executor& executor, const Clock& clock, obs::Registry& metrics,
           obs::Logger logger);
  ~PutBacks() { Stop(); }
  PutBacks(const PutBacks&) = delete;
  PutBacks& operator=(const PutBacks&) = delete;

  // Pushes the elements of `reply`, if it has any, and keeps `request` until that has ended.
  void Send(std::shared_ptr<const Request> request, std::string_view reply);
  // It gives up all put-backs, and sends nothing from now on.
  void Stop();

 private:
  struct Pending {
    std::shared_ptr<const Request> request;  // a drain of the proxy waits for its release
    std::vector<std::string> undo;           // Request::Undo
  };

  std::vector<std::string> CommandOf(const Pending& pending) const;
  void Submit(uint64_t id);
  void OnReply(uint64_t id, const routing::Reply& reply);
  void NoteLoss(const Request& request, std::string_view key, std::string_view why);

  Shards& shards_;
  Executor& executor_;
  const Clock& clock_;
  const obs::Logger logger_;
  obs::Counter& done_;
  obs::Counter& failed_;
  Lifetime lifetime_;
  bool stopped_ = false;
  std::map<uint64_t, Pending> pending_;
  size_t bytes_ = 0;  // of their commands
  uint64_t last_id_ = 0;
};

}  // namespace kdb::blocking
