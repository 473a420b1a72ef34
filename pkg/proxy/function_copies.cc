#include "pkg/proxy/function_copies.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "pkg/redis/table/function_rows.h"
#include "pkg/resp/reply_reader.h"
#include "pkg/shard/rescues.h"

namespace kdb::proxy {
namespace {

std::optional<std::string_view> BulkOfReply(std::string_view bytes) {
  const std::optional<resp::Reply> reply = resp::ReadReply(bytes);
  if (!reply || reply->type != resp::Reply::Type::kBulk) return std::nullopt;
  return reply->text;
}

// A client that repeats a change after -UNKNOWN gets one of these errors, and then relies on it.
bool ConfirmsLibraries(std::string_view reply) {
  return !reply.starts_with('-') || reply.ends_with(" already exists\r\n") ||
         reply == "-ERR Library not found\r\n";
}

// `outcome` is the reply to the last step of copying.
std::string ReplyAfterCopying(std::string reply, std::string_view outcome) {
  if (!outcome.starts_with('-') || reply.starts_with('-')) return reply;
  return fmt::format(
      "-UNKNOWN the libraries were changed, but a shard group has not confirmed its copy. The copy "
      "is retried in the background. Last error: {}",
      outcome.substr(1));
}

// The write names every slot, so it follows slots that move meanwhile.
void CopyToAllSlots(routing::Router& router, routing::ClientHandle& client, std::string reply,
                    routing::ReplyDone done) {
  auto write = [&router, &client, reply = std::move(reply),
                done = std::move(done)](const std::string& read) mutable {
    const std::optional<std::string_view> libraries = BulkOfReply(read);
    if (!libraries) return done(ReplyAfterCopying(std::move(reply), read));
    router.Submit(
        redis::kKdbSetFunctions, {redis::kKdbSetFunctions.name, *libraries}, resp::Version::kResp2,
        client,
        [reply = std::move(reply), done = std::move(done)](const std::string& written) mutable {
          done(ReplyAfterCopying(std::move(reply), written));
        });
  };
  router.Submit(redis::kKdbFunctions, {redis::kKdbFunctions.name}, resp::Version::kResp2, client,
                std::move(write));
}

}  // namespace

void SubmitFunctionChange(routing::Router& router, const redis::Command& command,
                          const std::vector<std::string_view>& args, routing::ClientMode mode,
                          routing::ClientHandle& client, routing::ReplyDone done) {
  router.Submit(command, args, mode, client,
                [&router, &client, done = std::move(done)](std::string reply) mutable {
                  if (!ConfirmsLibraries(reply)) return done(std::move(reply));
                  CopyToAllSlots(router, client, std::move(reply), std::move(done));
                });
}

void FunctionKeeper::SetCatalog(const shard::SlotTable& table) {
  std::vector<uint64_t> groups = table.serving_groups();
  std::erase_if(groups,
                [&table](uint64_t gid) { return shard::IsAbandoned(table.catalog(), gid); });
  // A rescue's new group has the libraries of a copy that may be old, so the next turn compares.
  if (table.catalog().has_rescue() && !std::ranges::includes(groups_, groups)) asked_at_ -= kPause;
  groups_ = std::move(groups);
}

void FunctionKeeper::Turn(Clock::Duration now) {
  if (groups_.size() < 2) asked_at_ = now;
  if (stopped_ || unanswered_ > 0 || now - asked_at_ < kPause) return;
  asked_at_ = now;
  stamps_.clear();
  unanswered_ = groups_.size();
  for (const uint64_t gid : std::vector<uint64_t>(groups_)) {
    router_.SubmitToGroup(gid, redis::kKdbFunctionStamp, {redis::kKdbFunctionStamp.name}, order_,
                          [this, gid](const std::string& reply) {
                            // A group that is down waits for a later round.
                            if (const auto stamp = BulkOfReply(reply)) stamps_[gid] = *stamp;
                            if (--unanswered_ == 0) Compare();
                          });
  }
}

void FunctionKeeper::Stop() {
  stopped_ = true;
  router_.Forget(order_);
}

void FunctionKeeper::Compare() {
  // A group may have left the catalog while the others answered.
  std::erase_if(stamps_, [this](const auto& answer) { return !Serves(answer.first); });
  if (stamps_.empty()) return;
  const auto [oldest, newest] =
      std::minmax_element(stamps_.begin(), stamps_.end(),
                          [](const auto& a, const auto& b) { return a.second < b.second; });
  if (oldest->second == newest->second) return;
  newest_ = newest->second;
  ++unanswered_;
  router_.SubmitToGroup(newest->first, redis::kKdbFunctions, {redis::kKdbFunctions.name}, order_,
                        [this](const std::string& reply) {
                          if (const auto libraries = BulkOfReply(reply)) Copy(*libraries);
                          --unanswered_;
                        });
}

// The next round shows whether it has worked.
void FunctionKeeper::Copy(std::string_view libraries) {
  for (const auto& [gid, stamp] : stamps_) {
    if (stamp == newest_ || !Serves(gid)) continue;
    ++unanswered_;
    router_.SubmitToGroup(gid, redis::kKdbSetFunctions, {redis::kKdbSetFunctions.name, libraries},
                          order_, [this](const std::string&) { --unanswered_; });
  }
}

bool FunctionKeeper::Serves(uint64_t gid) const {
  return std::find(groups_.begin(), groups_.end(), gid) != groups_.end();
}

}  // namespace kdb::proxy
