#include "pkg/backup/take/log_fetcher.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "pkg/base/damage.h"
#include "pkg/base/status.h"

namespace kdb::backup {
namespace {

constexpr size_t kFullSegmentBytes = 4 << 20;  // one more reply may follow below it
constexpr int kLogRounds = 4;
constexpr std::chrono::milliseconds kLogPause{250};

}  // namespace

void LogFetcher::Tell(const std::map<uint64_t, uint64_t>& after, bool done) {
  const catalog::Catalog catalog = servers_.Catalog();
  Servers::Calls<backuppb::KeepLogRequest> calls;
  for (const catalog::Group& group : catalog.groups()) {
    const auto index = after.find(group.gid());
    if (index == after.end()) continue;
    for (const catalog::Member& member : group.members()) {
      calls.push_back(
          CallTo<backuppb::KeepLogRequest>(member.address(), catalog.cluster_id(), group.gid()));
      calls.back().request.set_reader(reader_);
      calls.back().request.set_index(index->second);
      calls.back().request.set_done(done);
    }
  }
  servers_.KeepLog(calls);
}

absl::StatusOr<backuppb::Segment> LogFetcher::Fetch(uint64_t gid, uint64_t first, uint64_t last) {
  backuppb::Segment segment;
  for (size_t bytes = 0; first <= last && bytes < kFullSegmentBytes;) {
    absl::StatusOr<backuppb::ReadLogReply> reply = ReadSome(gid, first, last);
    if (!reply.ok()) {
      return WithContext(fmt::format("cannot read entry {} of group {}", first, gid),
                         reply.status());
    }
    for (raftpb::Entry& entry : *reply->mutable_entries()) {
      if (entry.index() != first++) return absl::InternalError("a server sent the wrong entries");
      bytes += entry.ByteSizeLong();
      segment.add_entries()->Swap(&entry);
    }
  }
  return segment;
}

absl::StatusOr<backuppb::ReadLogReply> LogFetcher::ReadSome(uint64_t gid, uint64_t first,
                                                            uint64_t last) {
  for (int round = 1;; ++round) {
    absl::StatusOr<backuppb::ReadLogReply> reply = AskMembers(gid, first, last);
    if (!absl::IsUnavailable(reply.status()) || round == kLogRounds) return reply;
    KDB_RETURN_IF_ERROR(servers_.Pause(kLogPause));
  }
}

absl::StatusOr<backuppb::ReadLogReply> LogFetcher::AskMembers(uint64_t gid, uint64_t first,
                                                              uint64_t last) {
  const catalog::Catalog catalog = servers_.Catalog();
  const auto group = std::ranges::find(catalog.groups(), gid, &catalog::Group::gid);
  if (group == catalog.groups().end())
    return absl::OutOfRangeError("the group has left the cluster");
  std::string why = "no member has applied the entry";
  int cut = 0;
  for (int i = 0; i < group->members_size(); ++i) {
    const int position = (good_[gid] + i) % group->members_size();
    auto call = CallTo<backuppb::ReadLogRequest>(group->members(position).address(),
                                                 catalog.cluster_id(), gid);
    call.request.set_first(first);
    call.request.set_last(last);
    absl::StatusOr<backuppb::ReadLogReply> reply = servers_.ReadLog(call);
    if (IsFinal(reply.status())) return reply;
    if (reply.ok() && !reply->entries().empty()) {
      good_[gid] = position;
      return reply;
    }
    if (absl::IsOutOfRange(reply.status())) {
      ++cut;
    } else if (!reply.ok()) {
      why = std::string(reply.status().message());
    }
  }
  if (2 * cut <= group->members_size()) return absl::UnavailableError(why);
  return absl::OutOfRangeError(
      "the members have removed the entry from their logs; see log-hold and disk-warn");
}

}  // namespace kdb::backup
