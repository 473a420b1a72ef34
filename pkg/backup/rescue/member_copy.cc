#include "pkg/backup/rescue/member_copy.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "pkg/backup/restore/log_applier.h"
#include "pkg/base/crc32c.h"
#include "pkg/base/damage.h"
#include "pkg/base/mutant.h"
#include "pkg/base/status.h"
#include "pkg/snapshot/manifest.h"

namespace kdb::backup {
namespace {

class MemberFetch {
 public:
  MemberFetch(Servers& servers, const catalog::Catalog& catalog, const MemberCopy& copy,
              const ReplayOptions& options)
      : servers_(servers), catalog_(catalog), copy_(copy), options_(options) {}

  absl::StatusOr<std::unique_ptr<ReplayedGroup>> Run() {
    KDB_ASSIGN_OR_RETURN(auto state, ReplayedGroup::Open(options_, [this] { return Download(); }));
    if (copy_.last_index != 0 && !KDB_MUTANT(tail_ignored)) {
      KDB_RETURN_IF_ERROR(ApplyTail(state->engine()));
    }
    return state;
  }

 private:
  static constexpr uint64_t kPartBytes = 1 << 20;
  static constexpr int kTries = 5;
  static constexpr std::chrono::milliseconds kPause{500};

  template <typename Request>
  Servers::Call<Request> NewCall() const {
    return CallTo<Request>(copy_.address, catalog_.cluster_id(), copy_.gid);
  }

  // Outlasts a connection that is reset.
  template <typename Reply, typename Request>
  absl::StatusOr<Reply> Insist(
      absl::StatusOr<Reply> (Servers::*method)(const Servers::Call<Request>&),
      const Servers::Call<Request>& call) {
    for (int tries = 1;; ++tries) {
      absl::StatusOr<Reply> reply = (servers_.*method)(call);
      if (!absl::IsUnavailable(reply.status()) || tries == kTries) return reply;
      KDB_RETURN_IF_ERROR(servers_.Pause(kPause));
    }
  }

  absl::Status Download() {
    auto call = NewCall<backuppb::OpenCheckpointRequest>();
    call.request.set_min_index(copy_.min_index);
    absl::StatusOr<backuppb::OpenCheckpointReply> opened = Insist(&Servers::OpenCheckpoint, call);
    // A member that has applied nothing has no checkpoint, and its log begins at entry 1.
    if (absl::IsInvalidArgument(opened.status()) && copy_.last_index != 0) return absl::OkStatus();
    KDB_ASSIGN_OR_RETURN(checkpoint_, std::move(opened));
    KDB_RETURN_IF_ERROR(snapshot::Check(checkpoint_.manifest()));
    total_bytes_ = snapshot::TotalBytes(checkpoint_.manifest());
    KDB_RETURN_IF_ERROR(CheckScratchRoom(total_bytes_, options_));
    for (int number = 0; number < checkpoint_.manifest().files_size(); ++number) {
      KDB_RETURN_IF_ERROR(DownloadFile(number));
    }
    return absl::OkStatus();
  }

  absl::Status DownloadFile(int number) {
    const raftpb::SnapshotFile& file = checkpoint_.manifest().files(number);
    KDB_ASSIGN_OR_RETURN(const auto out,
                         options_.fs.Open(options_.dir + "/" + file.name(), OpenMode::kCreateNew));
    const std::string activity = fmt::format("copying group {}", copy_.gid);
    auto call = NewCall<backuppb::ReadCheckpointRequest>();
    raftpb::SnapshotPart& part = *call.request.mutable_part();
    part.set_id(checkpoint_.manifest().id());
    part.set_file(number);
    uint32_t crc = 0;
    for (; part.offset() < file.bytes(); part.set_offset(part.offset() + part.bytes())) {
      part.set_bytes(static_cast<uint32_t>(std::min(kPartBytes, file.bytes() - part.offset())));
      const auto reply = Insist(&Servers::ReadCheckpoint, call);
      // The member has restarted, or has dropped the checkpoint. A new one will do.
      if (absl::IsNotFound(reply.status())) return absl::UnavailableError(reply.status().message());
      KDB_RETURN_IF_ERROR(reply.status());
      if (reply->content().size() != part.bytes())
        return absl::InternalError("it sent a short part");
      crc = ExtendCrc32c(crc, reply->content());
      KDB_RETURN_IF_ERROR(out->WriteAt(part.offset(), reply->content()));
      options_.progress(activity, done_bytes_ += part.bytes(), total_bytes_);
    }
    const auto checksum = checkpoint_.checksums().find(file.name());
    if (checksum != checkpoint_.checksums().end() && checksum->second != crc) {
      return absl::DataLossError(fmt::format("its file {} is damaged", file.name()));
    }
    return out->Close();
  }

  // The survivor and the dead leader together may have committed entries that it has not applied.
  absl::Status ApplyTail(storage::Engine& engine) {
    KDB_ASSIGN_OR_RETURN(const auto applier,
                         LogApplier::Open(catalog_, copy_.gid, engine, /*compare_hashes=*/false));
    const std::string activity = fmt::format("replaying the log of group {}", copy_.gid);
    const uint64_t first = applier->index();
    auto call = NewCall<backuppb::ReadLogRequest>();
    call.request.set_whole(true);
    call.request.set_last(copy_.last_index);
    while (applier->index() < copy_.last_index) {
      call.request.set_first(applier->index() + 1);
      KDB_ASSIGN_OR_RETURN(backuppb::ReadLogReply reply, Insist(&Servers::ReadLog, call));
      backuppb::Segment segment;
      segment.mutable_entries()->Swap(reply.mutable_entries());
      KDB_RETURN_IF_ERROR(applier->Apply(std::move(segment), copy_.last_index));
      if (applier->index() < call.request.first()) {
        return absl::DataLossError(
            fmt::format("its log ends at entry {}, not at {}", applier->index(), copy_.last_index));
      }
      options_.progress(activity, applier->index() - first, copy_.last_index - first);
    }
    return absl::OkStatus();
  }

  Servers& servers_;
  const catalog::Catalog& catalog_;
  const MemberCopy& copy_;
  const ReplayOptions& options_;
  backuppb::OpenCheckpointReply checkpoint_;
  uint64_t total_bytes_ = 0;
  uint64_t done_bytes_ = 0;
};

}  // namespace

absl::StatusOr<std::unique_ptr<ReplayedGroup>> FetchMemberCopy(Servers& servers,
                                                               const catalog::Catalog& catalog,
                                                               const MemberCopy& copy,
                                                               const ReplayOptions& options) {
  auto state = MemberFetch(servers, catalog, copy, options).Run();
  if (state.ok()) return state;
  return WithContext(fmt::format("cannot copy group {} from {}", copy.gid, copy.address),
                     state.status());
}

}  // namespace kdb::backup
