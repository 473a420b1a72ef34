#include "pkg/blocking/census.h"

namespace kdb::blocking {

Census::Census(obs::Registry& metrics)
    : blocked_gauge_(metrics.AddGauge("kdb_proxy_blocked_clients",
                                      "Clients in BLPOP or another blocking command")) {}

void Census::CountClient(const Request& request, bool blocked) {
  if (request.needs_cursors()) return;
  auto step = [blocked](std::atomic<size_t>& count) { return blocked ? ++count : --count; };
  if (request.timeout_ms() != 0) step(counts_.with_timeout);
  blocked_gauge_.Set(static_cast<double>(step(counts_.clients)));
}

// A stream has one queue for XREAD, and one for each consumer group.
void Census::CountKey(const Queue& queue) {
  const std::string signal = SignalOf(queue.name);
  const bool awaited = queue.state.size() > 0;
  if (queue.state.kind() != KeyQueue::Kind::kReaders) {
    awaited ? ++awaited_[BucketOf(signal)] : --awaited_[BucketOf(signal)];
  }
  KeyUse& use = key_uses_[signal];
  auto step = [awaited](size_t& uses, std::atomic<size_t>& count) {
    if (awaited && uses++ == 0) ++count;
    if (!awaited && --uses == 0) --count;
  };
  step(use.queues, counts_.keys);
  if (queue.state.kind() == KeyQueue::Kind::kEntries) step(use.groups, counts_.group_keys);
  if (use.queues == 0) key_uses_.erase(signal);
}

}  // namespace kdb::blocking
