#include "pkg/meta/catalog_log.h"

#include <fmt/format.h>

#include <utility>

#include "pkg/base/outcome.h"
#include "pkg/base/status.h"
#include "pkg/rpc/refusals.h"
#include "pkg/shard/group_name.h"

namespace kdb::meta {
namespace {

absl::Status Late(const char* what) {
  return absl::UnavailableError(fmt::format("{} did not finish in time", what));
}

absl::Status Passive() { return absl::UnavailableError("this meta server is not bootstrapped"); }

}  // namespace

void CatalogLog::Attach(member::Replica* replica, member::LevelWatch* levels) {
  levels_.Set(levels);
  replica_.Set(replica);
}

void CatalogLog::Detach() {
  replica_.Revoke();
  levels_.Revoke();
}

absl::Status CatalogLog::With(absl::FunctionRef<void(raftnode::RaftNode&)> use) const {
  const auto replica = replica_.Use();
  if (replica == nullptr) return Passive();
  use(replica->node());
  return absl::OkStatus();
}

CatalogLog::Leadership CatalogLog::leadership() const {
  const auto replica = replica_.Use();
  return replica == nullptr ? Leadership() : replica->group().leadership();
}

raft::NodeId CatalogLog::self() const {
  const auto replica = replica_.Use();
  return replica == nullptr ? raft::kNoNode : replica->group().self();
}

absl::Status CatalogLog::CheckReplayed() const {
  const auto replica = replica_.Use();
  return replica == nullptr ? Passive() : replica->Started();
}

absl::Status CatalogLog::CheckLeader() const {
  const auto replica = replica_.Use();
  if (replica == nullptr) return Passive();
  const bool leads = replica->group().leadership().role == raft::Role::kLeader;
  return leads ? absl::OkStatus() : NotLeader();
}

absl::Status CatalogLog::NotLeader() const {
  const auto replica = replica_.Use();
  return rpc::NotLeader(shard::GroupName(0),
                        replica == nullptr ? "" : replica->group().LeaderAddress());
}

absl::StatusOr<uint64_t> CatalogLog::Propose(const metalog::Command& command, SteadyTime deadline) {
  if (const size_t bytes = command.ByteSizeLong(); bytes > kMaxCommandBytes) {
    return absl::InvalidArgumentError(fmt::format(
        "a catalog change of {} bytes is too large; the limit is {}", bytes, kMaxCommandBytes));
  }
  KDB_RETURN_IF_ERROR(AwaitRaise(deadline));
  Outcome<absl::StatusOr<Payload>> outcome;
  KDB_RETURN_IF_ERROR(With([&](raftnode::RaftNode& node) {
    node.Propose(EncodeCommand(command),
                 [outcome](absl::StatusOr<Payload> result) { outcome.Set(std::move(result)); });
  }));
  absl::StatusOr<Payload> bytes = outcome.WaitUntil(deadline).value_or(Late("the command"));
  if (absl::IsFailedPrecondition(bytes.status())) return NotLeader();
  if (absl::IsAborted(bytes.status())) {
    return absl::UnavailableError(bytes.status().message());
  }
  KDB_RETURN_IF_ERROR(bytes.status());
  KDB_ASSIGN_OR_RETURN(metalog::Result result, DecodeResult(*bytes));
  if (result.code() == 0) return result.version();
  return absl::Status(static_cast<absl::StatusCode>(result.code()), result.message());
}

absl::Status CatalogLog::Barrier(SteadyTime deadline) {
  KDB_RETURN_IF_ERROR(AwaitRaise(deadline));
  Outcome<absl::Status> outcome;
  KDB_RETURN_IF_ERROR(With([&](raftnode::RaftNode& node) {
    node.Read([outcome](absl::Status status) { outcome.Set(std::move(status)); });
  }));
  absl::Status status = outcome.WaitUntil(deadline).value_or(Late("the read"));
  return absl::IsFailedPrecondition(status) ? NotLeader() : status;
}

absl::Status CatalogLog::AwaitRaise(SteadyTime deadline) {
  Outcome<absl::Status> outcome;
  if (const auto levels = levels_.Use()) {
    levels->RunBehindRaise([outcome] { outcome.Set(absl::OkStatus()); });
  } else {
    return Passive();
  }
  const absl::Status late = Late("the raise of the feature version");
  KDB_RETURN_IF_ERROR(outcome.WaitUntil(deadline).value_or(late));
  if (const auto levels = levels_.Use(); levels != nullptr && !levels->IsBelowFloor()) {
    return absl::OkStatus();
  }
  return IsLeader() ? late : NotLeader();
}

absl::Status CatalogLog::TransferLeader(raft::NodeId target, SteadyTime deadline) {
  Outcome<absl::Status> outcome;
  KDB_RETURN_IF_ERROR(With([&](raftnode::RaftNode& node) {
    node.TransferLeader(target, [outcome](absl::Status status) { outcome.Set(std::move(status)); });
  }));
  absl::Status status = outcome.WaitUntil(deadline).value_or(Late("the transfer"));
  if (absl::IsFailedPrecondition(status)) KDB_RETURN_IF_ERROR(CheckLeader());
  return status;
}

}  // namespace kdb::meta
