#include "pkg/migrate/follow/transaction.h"

#include <fmt/format.h>

#include <cstdint>
#include <utility>

#include "pkg/base/status.h"

namespace kdb::migrate::follow {
namespace {

constexpr std::string_view kTargetIsFull = "the target is full: ";

}  // namespace

bool IsFull(const absl::Status& status) {
  return std::string(status.message()).starts_with(kTargetIsFull);
}

absl::Status Transaction::SendWatch() {
  std::string request = Encode({"UNWATCH"});
  for (size_t lane = 0; lane < kLanes; ++lane) {
    if (lanes_[lane]) request += Encode({"WATCH", MarkKey(lane)}) + Encode({"GET", MarkKey(lane)});
  }
  return peer_.Send(request);
}

absl::Status Transaction::ReadMarks(Marks& marks) {
  KDB_RETURN_IF_ERROR(peer_.Next("UNWATCH").status());
  for (size_t lane = 0; lane < kLanes; ++lane) {
    if (!lanes_[lane]) continue;
    KDB_RETURN_IF_ERROR(peer_.Next("WATCH").status());
    KDB_ASSIGN_OR_RETURN(const Answer value, peer_.Next("GET"));
    marks[lane].reset();
    if (value.is_null()) continue;
    KDB_ASSIGN_OR_RETURN(marks[lane], DecodeMark(value.text));
  }
  return absl::OkStatus();
}

absl::Status Transaction::SendCommit(std::span<const Write* const> writes, const Marks& marks) {
  constexpr size_t kMaxCopiedBytes = 64 << 10;
  std::string request = Encode({"MULTI"});
  uint8_t selected = peer_.database();
  const auto select = [&](uint8_t database) {
    if (std::exchange(selected, database) == database) return;
    request += Encode({"SELECT", std::to_string(database)});
    queued_.push_back(nullptr);
  };
  for (const Write* write : writes) {
    select(write->database);
    queued_.insert(queued_.end(), write->commands, write);
    if (write->request.size() <= kMaxCopiedBytes) {
      request += write->request;
    } else {
      KDB_RETURN_IF_ERROR(peer_.Send(std::exchange(request, "")));
      KDB_RETURN_IF_ERROR(peer_.Send(write->request));
    }
  }
  select(peer_.database());
  for (size_t lane = 0; lane < kLanes; ++lane) {
    if (!lanes_[lane]) continue;
    const std::optional<Mark>& mark = marks[lane];
    request +=
        mark ? Encode({"SET", MarkKey(lane), EncodeMark(*mark)}) : Encode({"DEL", MarkKey(lane)});
    queued_.push_back(nullptr);
  }
  request += Encode({"EXEC"});
  is_in_doubt_ = !writes.empty();
  return peer_.Send(request);
}

// Names the first write from that command on.
std::string Transaction::Refusal(size_t command, const Answer& error) const {
  if (error.text.starts_with("OOM ")) return fmt::format("{}{}", kTargetIsFull, error.text);
  while (command < queued_.size() && queued_[command] == nullptr) ++command;
  const Write* write = command < queued_.size() ? queued_[command] : nullptr;
  return fmt::format(
      "the target refused {}: {}",
      write == nullptr ? "the import's offsets" : NameRequest(write->request, write->database),
      error.text);
}

absl::Status Transaction::ReadOutcome() {
  KDB_RETURN_IF_ERROR(peer_.Next("MULTI").status());
  absl::Status refused;
  for (size_t i = 0; i < queued_.size(); ++i) {
    KDB_ASSIGN_OR_RETURN(const Answer queued, peer_.NextOrError());
    if (queued.is_error() && refused.ok())
      refused = absl::FailedPreconditionError(Refusal(i, queued));
  }
  KDB_ASSIGN_OR_RETURN(const Answer replies, peer_.NextAsItIs());
  is_answered_ = true;
  is_in_doubt_ &= replies.text.starts_with("UNKNOWN ");
  if (compare::IsTemporary(replies)) {
    peer_.Close();
    return absl::UnavailableError(fmt::format("target {}: {}", peer_.address(), replies.text));
  }
  if (replies.is_null()) return absl::UnavailableError("the target's offsets changed meanwhile");
  if (replies.is_error()) {
    KDB_RETURN_IF_ERROR(refused);
    return replies.text.starts_with("ERR ") ? absl::OutOfRangeError(Refusal(0, replies))
                                            : absl::FailedPreconditionError(Refusal(0, replies));
  }
  for (size_t i = 0; i < replies.items.size(); ++i) {
    if (replies[i].is_error()) return absl::DataLossError(Refusal(i, replies[i]));
  }
  return refused.ok() ? refused : absl::DataLossError(refused.message());
}

}  // namespace kdb::migrate::follow
