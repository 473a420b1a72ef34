#include "pkg/routing/import_sender.h"

#include <fmt/format.h>

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "pkg/redis/table/internal_commands.h"

namespace kdb::routing {
namespace {

constexpr char kLeaderlessPayload[] = "kdb.routing/leaderless";

absl::StatusOr<ImportSender::Answer> ParseImportReply(std::string_view reply, ReplyKind kind,
                                                      bool leaderless) {
  constexpr size_t kFrame = 3;  // the type's byte and the newline
  const std::string text(reply.size() < kFrame ? reply : reply.substr(1, reply.size() - kFrame));
  const std::vector<std::string> words = absl::StrSplit(text, ' ');
  if (ImportSender::Answer answer; words.size() == 3 && words[0] == "OK" &&
                                   absl::SimpleAtoi(words[1], &answer.log_time_ms) &&
                                   absl::SimpleAtoi(words[2], &answer.rev)) {
    return answer;
  }
  if (kind == ReplyKind::kDiskFull) return absl::ResourceExhaustedError(text);
  if (text.starts_with(wire::kImportLevel)) return absl::UnimplementedError(text);
  if (text.starts_with(wire::kImportStale) || text.starts_with("ERR")) {
    return absl::FailedPreconditionError(text);
  }
  return leaderless ? LeaderlessError(text) : absl::UnavailableError(text);
}

}  // namespace

absl::Status LeaderlessError(std::string_view message) {
  absl::Status status = absl::UnavailableError(std::string(message));
  status.SetPayload(kLeaderlessPayload, absl::Cord());
  return status;
}

bool IsLeaderless(const absl::Status& status) {
  return status.GetPayload(kLeaderlessPayload).has_value();
}

ImportSender::ImportSender(ShardLinkFactory& links, Executor& executor, const Clock& clock,
                           Random random, std::chrono::milliseconds deadline)
    : executor_(executor),
      router_({.deadline = deadline}, links, executor, clock, random, router_metrics_) {}

void ImportSender::SetCatalog(std::shared_ptr<const shard::SlotTable> table) {
  table_ = table;
  router_.SetCatalog(std::move(table));
}

void ImportSender::Send(uint64_t gid, const wire::Import& import, Done done) {
  auto finish = [&executor = executor_,
                 done = std::move(done)](absl::StatusOr<Answer> result) mutable {
    executor.Post([done = std::move(done), result = std::move(result)]() mutable { done(result); });
  };
  if (table_ == nullptr || table_->group(gid) == nullptr) {
    return finish(absl::UnavailableError(fmt::format("the catalog has no group {} yet", gid)));
  }
  const redis::Command& command =
      import.kind == wire::ImportKind::kOwn ? redis::kKdbOwn : redis::kKdbImport;
  const std::string argument = wire::EncodeImport(import);
  router_.SubmitToGroup(gid, command, {command.name, argument}, order_,
                        [this, gid, finish = std::move(finish)](const Reply& reply) mutable {
                          const bool leaderless =
                              reply.kind == ReplyKind::kTimeout && !router_.ViewOf(gid).has_leader;
                          finish(ParseImportReply(reply.bytes, reply.kind, leaderless));
                        });
}

}  // namespace kdb::routing
