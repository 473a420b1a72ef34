#include "pkg/blocking/put_backs.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "pkg/blocking/expiring_pops.h"
#include "pkg/redis/table/limit_rows.h"

namespace kdb::blocking {

PutBacks::PutBacks(Shards& shards, const Clock& clock, obs::Registry& metrics)
    : shards_(shards),
      clock_(clock),
      done_(metrics.AddCounter("kdb_proxy_put_back_total",
                               "Pops that were undone because their client had left")),
      failed_(metrics.AddCounter(
          "kdb_proxy_put_back_failures_total",
          "Pops that could not be undone after their client had left; their elements may be lost")),
      self_(std::make_shared<PutBacks*>(this)) {}

// A limit can refuse a plain push, or delay it past its deadline. Database 0 has no limit.
void PutBacks::Send(const Request& request, std::string_view reply) {
  std::vector<std::string> args = request.Undo(reply);
  if (args.empty() || *self_ == nullptr) return;
  std::vector<std::string> put_back = {std::string(redis::kKdbPutBack.name), "-1"};
  put_back.insert(put_back.end(), args.begin(), args.end());
  if (const std::optional<Clock::Duration> expiry = request.expiry()) {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(*expiry - clock_.Monotonic());
    put_back[1] = std::to_string(std::max<int64_t>(left.count(), 0));
    args = UndoWithExpiry(std::move(args), left);
  }
  const routing::ClientMode mode = request.mode();
  if (mode.database == 0) return Submit(*redis::FindCommand(args[0]), args, mode, {});
  Submit(redis::kKdbPutBack, put_back, {resp::Version::kResp2, mode.database}, std::move(args));
}

void PutBacks::Submit(const redis::Command& command, const std::vector<std::string>& args,
                      routing::ClientMode mode, std::vector<std::string> if_older) {
  auto order = std::make_unique<routing::ClientHandle>();
  routing::ClientHandle& client = *order;
  auto done = [self = self_, order = std::move(order), database = mode.database,
               if_older = std::move(if_older)](const routing::Reply& reply) {
    if (*self == nullptr) return;
    // Both replies prove that nothing ran, so the second push cannot double the element.
    const bool older = reply.kind == routing::ReplyKind::kNeedsUpgrade ||
                       reply.bytes.starts_with("-ERR unknown command");
    if (older && !if_older.empty()) {
      return (*self)->Submit(*redis::FindCommand(if_older[0]), if_older,
                             {resp::Version::kResp2, database}, {});
    }
    (reply.is_error() ? (*self)->failed_ : (*self)->done_).Increment();
  };
  shards_.Submit(command, Views(args), mode, client, std::move(done));
}

}  // namespace kdb::blocking
