#include "pkg/migrate/follow/late_writes.h"

#include <fmt/format.h>

#include <string_view>
#include <utility>

#include "pkg/base/status.h"

namespace kdb::migrate::follow {
namespace {

constexpr size_t kMaxNamedWrites = 10;

}  // namespace

LateWrites::LateWrites(Runtime& runtime, const Links& links, Applier& applier,
                       std::vector<SourceState> last, Peer target)
    : runtime_(runtime),
      links_(links),
      applier_(applier),
      last_(std::move(last)),
      target_(std::move(target)) {
  for (const Link& link : links) sources_.push_back(link.NewPeer());
}

absl::Status LateWrites::Check() {
  std::vector<std::string> late;
  absl::Status status;
  for (size_t source = 0; source < links_.size(); ++source)
    status.Update(CheckSource(source, late));
  if (late.empty()) return status;
  return absl::AbortedError(fmt::format(
      "the source took writes that the target lacks: {}{}; a client still uses the source",
      fmt::join(late, ", "), late.size() < kMaxNamedWrites ? "" : ", and perhaps more"));
}

absl::Status LateWrites::CheckSource(size_t source, std::vector<std::string>& late) {
  KDB_ASSIGN_OR_RETURN(SourceState state, links_[source].AwaitState(sources_[source]));
  // The stream shows expiry and a client's DEL alike, but only the client's counts as a call.
  bool had_no_calls = state.write_calls && state.write_calls == last_[source].write_calls &&
                      state.history == last_[source].history;
  StreamReader& reader = applier_.reader(source);
  while (reader.offset() < state.offset && late.size() < kMaxNamedWrites) {
    KDB_ASSIGN_OR_RETURN(const Args args, reader.Next(state.offset));
    if (args.empty()) {
      KDB_RETURN_IF_ERROR(runtime_.Sleep(Millis(5)));
      if (links_[source].history() == state.history) continue;
      // The new primary may never reach the old one's offset.
      KDB_ASSIGN_OR_RETURN(state, links_[source].AwaitState(sources_[source]));
      had_no_calls = false;
      continue;
    }
    has_consumed_ = true;
    bool is_late = !MayBeExpiry(args) && !IsReplicatedRead(args);
    if (MayBeExpiry(args) && !had_no_calls) {
      KDB_ASSIGN_OR_RETURN(
          is_late, RetryFor(runtime_, [&] { return DeletesLiveData(args, reader.database()); }));
    }
    if (is_late) late.push_back(NameCommand(args, reader.database()));
  }
  last_[source] = std::move(state);
  return absl::OkStatus();
}

absl::StatusOr<bool> LateWrites::DeletesLiveData(Args args, int64_t database) {
  const auto lives = [](const Answer& left) {
    return left.number > 0 || left.number == compare::kNoExpiry;
  };
  KDB_RETURN_IF_ERROR(target_.Call({"SELECT", std::to_string(database)}).status());
  KDB_ASSIGN_OR_RETURN(const Answer of_key, target_.Call({"PTTL", args[1]}));
  if (!lives(of_key)) return false;
  for (const std::string_view field : args.subspan(2)) {
    KDB_ASSIGN_OR_RETURN(const Answer of_field,
                         target_.Call({"HPTTL", args[1], "FIELDS", "1", field}));
    if (lives(of_field[0])) return true;
  }
  return args.size() == 2;
}

}  // namespace kdb::migrate::follow
