#include "pkg/backup/log_applier.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "pkg/base/status.h"
#include "pkg/hashcheck/state_hasher.h"
#include "pkg/raft/conf_change.h"

namespace kdb::backup {

absl::StatusOr<std::unique_ptr<LogApplier>> LogApplier::Open(const catalog::Catalog& catalog,
                                                             uint64_t gid, storage::Engine& engine,
                                                             bool compare_hashes,
                                                             const kv::Rules& rules) {
  catalog::BirthCertificate birth;
  birth.set_cluster_id(catalog.cluster_id());
  birth.set_gid(gid);
  *birth.mutable_hash_seed() = catalog.hash_seed();
  std::unique_ptr<LogApplier> applier(new LogApplier());
  KDB_ASSIGN_OR_RETURN(applier->state_,
                       kv::ShardState::Open({.rules = rules}, birth, engine, applier->metrics_));
  if (applier->index() == 0) return applier;
  applier->members_ = std::make_shared<raftnode::Membership>(applier->state_->applied().membership);
  if (compare_hashes) applier->state_->SetHashListener(applier.get());
  return applier;
}

absl::Status LogApplier::Apply(backuppb::Segment segment, uint64_t last) {
  std::vector<raftnode::CommittedEntry> entries;
  uint64_t next = index() + 1;
  for (raftpb::Entry& entry : *segment.mutable_entries()) {
    if (entry.index() < next) continue;
    if (next > last) break;
    if (entry.index() != next)
      return absl::DataLossError(fmt::format("its log lacks entry {}", next));
    entries.push_back(Convert(entry));
    ++next;
  }
  KDB_RETURN_IF_ERROR(ApplyAll(entries));
  return hash_error_;
}

raftnode::CommittedEntry LogApplier::Convert(raftpb::Entry& entry) {
  raftnode::CommittedEntry committed{{.index = entry.index(),
                                      .term = entry.term(),
                                      .type = static_cast<raft::EntryType>(entry.type()),
                                      .data = Payload(std::move(*entry.mutable_data()))},
                                     nullptr};
  raft::ConfChange change;
  if (members_ != nullptr && committed.entry.type == raft::EntryType::kConfChange &&
      raft::DecodeConfChange(committed.entry.data.view(), &change)) {
    const raft::ConfState after = raft::Changed(members_->conf, change).value_or(members_->conf);
    members_ = std::make_shared<raftnode::Membership>(
        raftnode::AfterChange(*members_, change, after, entry.index()));
    committed.membership = members_;
  }
  return committed;
}

absl::Status LogApplier::ApplyAll(std::span<const raftnode::CommittedEntry> entries) {
  // Few entries at a time keep their results, and what is staged, small.
  constexpr size_t kEntriesAtOnce = 32;
  std::vector<Payload> results;
  while (!entries.empty()) {
    size_t count = 1;
    while (count < std::min(entries.size(), kEntriesAtOnce) &&
           !state_->CommitFollows(entries[count - 1].entry)) {
      ++count;
    }
    results.clear();
    KDB_RETURN_IF_ERROR(state_->Apply(entries.first(count), &results));
    KDB_RETURN_IF_ERROR(state_->Commit());
    entries = entries.subspan(results.size());
  }
  return absl::OkStatus();
}

void LogApplier::OnHashPoint(raft::Index index, std::unique_ptr<storage::Snapshot> snapshot) {
  const absl::StatusOr<uint64_t> digest = hashcheck::StateDigest(*snapshot);
  hash_error_.Update(digest.status());
  hash_ = {.index = index, .digest = digest.value_or(0)};
}

void LogApplier::OnHashVerdict(const raft::StateHash& verdict) {
  if (verdict.index != hash_.index) return;
  ++hashes_compared_;
  if (verdict.digest == hash_.digest) return;
  hash_error_.Update(absl::DataLossError(
      fmt::format("its state at entry {} has another hash than the replicas had", verdict.index)));
}

}  // namespace kdb::backup
