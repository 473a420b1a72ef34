// Lets a quarantined member go on voting if only its tables are damaged. Its log still has every
// vote and entry that it acknowledged, and Raft needs nothing else from a voter. Otherwise a group
// with one dead member could never promote the learner that is to repair it.
//
// A log voter applies nothing, serves nobody and never cuts its log. It is cordoned, so it leads
// only to pass on entries that no other member has. pkg/datadir/FORMAT.md describes its file.
#pragma once

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "pkg/member/group_member.h"

namespace kdb::member {

// Records durably that the member in `dir` may vote, and the entry that its state on disk ends
// with.
absl::Status KeepVote(FileSystem& fs, const std::string& dir, const storage::Engine& state);
// Removes that record durably. Returns whether there was one.
absl::StatusOr<bool> DropVote(FileSystem& fs, const std::string& dir);

// Returns an engine that has no files, and refuses to be read or copied.
absl::StatusOr<std::unique_ptr<storage::Engine>> OpenNoEngine(const std::string& dir);

// Returns null if the directory has no such record, or its member is the group's only voter.
// `services.open_engine` is OpenNoEngine. After `services.on_fatal`, the member must not vote
// again.
absl::StatusOr<std::unique_ptr<GroupMember>> StartLogVoter(const Options& options,
                                                           const datadir::Identity& identity,
                                                           const Services& services);

}  // namespace kdb::member
