#include "pkg/blocking/put_backs.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/escaping.h"
#include "pkg/base/mutant.h"
#include "pkg/redis/table/limit_rows.h"

namespace kdb::blocking {
namespace {

constexpr size_t kLoggedKeyBytes = 100;
constexpr std::string_view kProxyStops = "the proxy is stopping";

size_t BytesOfWords(const std::vector<std::string>& words) {
  size_t bytes = 0;
  for (const std::string& word : words) bytes += sizeof(std::string) + word.size();
  return bytes;
}

// Nothing was executed, and the cause can pass.
bool MaySucceedLater(routing::ReplyKind kind) {
  if (kind == routing::ReplyKind::kTimeout) return !KDB_MUTANT(put_back_gives_up);
  return kind == routing::ReplyKind::kAbandoned || kind == routing::ReplyKind::kDiskFull;
}

}  // namespace

PutBacks::PutBacks(Shards& shards, Executor& executor, const Clock& clock, obs::Registry& metrics,
                   obs::Logger logger)
    : shards_(shards),
      executor_(executor),
      clock_(clock),
      logger_(std::move(logger)),
      done_(metrics.AddCounter("kdb_proxy_put_back_total",
                               "Pops that were undone because their client had left")),
      failed_(metrics.AddCounter("kdb_proxy_put_back_failures_total",
                                 "Pops that could not be undone after their client had left; "
                                 "their elements may be lost")) {}

void PutBacks::Send(std::shared_ptr<const Request> request, std::string_view reply) {
  if (reply.starts_with("-UNKNOWN") && redis::PopsKeysApart(request->command()) &&
      request->keys() > 0) {
    return NoteLoss(*request, request->key(0), "the outcome of the pop is unknown");
  }
  std::vector<std::string> undo = request->Undo(reply);
  if (undo.empty()) return;
  if (stopped_) return NoteLoss(*request, undo[1], kProxyStops);
  bytes_ += BytesOfWords(undo);
  pending_.emplace(++last_id_, Pending{std::move(request), std::move(undo)});
  Submit(last_id_);
}

void PutBacks::Stop() {
  stopped_ = true;
  lifetime_.Renew();
  for (const auto& [id, pending] : std::exchange(pending_, {})) {
    NoteLoss(*pending.request, pending.undo[1], kProxyStops);
  }
}

std::vector<std::string> PutBacks::CommandOf(const Pending& pending) const {
  std::optional<std::chrono::milliseconds> left;
  if (const std::optional<Clock::Duration> expiry = pending.request->expiry()) {
    left = std::chrono::ceil<std::chrono::milliseconds>(
        std::max(*expiry - clock_.Monotonic(), Clock::Duration::zero()));
  }
  std::vector<std::string> args = {std::string(redis::kKdbUnpop.name),
                                   std::to_string(pending.request->popped_at_rev())};
  args.push_back(std::to_string(left ? left->count() : -1));
  args.insert(args.end(), pending.undo.begin(), pending.undo.end());
  return args;
}

void PutBacks::Submit(uint64_t id) {
  const Pending& pending = pending_.at(id);
  const std::vector<std::string> args = CommandOf(pending);
  auto order = std::make_unique<routing::ClientHandle>();
  routing::ClientHandle& client = *order;
  auto done = [this, order = std::move(order), id](const routing::Reply& reply) {
    OnReply(id, reply);
  };
  shards_.Submit(redis::kKdbUnpop, Views(args),
                 {resp::Version::kResp2, pending.request->mode().database}, client,
                 lifetime_.Guard(std::move(done)));
}

// It is sent again only after a reply that proves that nothing ran, so no element is doubled.
void PutBacks::OnReply(uint64_t id, const routing::Reply& reply) {
  if (MaySucceedLater(reply.kind) && bytes_ <= kMaxPutBackBytes) {
    return executor_.PostAfter(kPutBackPause, lifetime_.Guard([this, id] { Submit(id); }));
  }
  const Pending ended = std::move(pending_.extract(id).mapped());
  bytes_ -= BytesOfWords(ended.undo);
  if (reply.is_error()) return NoteLoss(*ended.request, ended.undo[1], reply.error_text());
  done_.Increment();
}

void PutBacks::NoteLoss(const Request& request, std::string_view key, std::string_view why) {
  failed_.Increment();
  logger_->warn(
      "the client of a {} has left, and elements of \"{}\" in database {} may be lost: {}",
      request.command().name, absl::CHexEscape(std::string(key.substr(0, kLoggedKeyBytes))),
      request.mode().database, why);
}

}  // namespace kdb::blocking
