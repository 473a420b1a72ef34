// The copies into a partition that are not finished. One record owns their pages, so a move or a
// backup carries them, and the expiry step finds those that nobody continues.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/exec/executor.h"
#include "pkg/exec/keyspace/garbage.h"

namespace kdb::exec {

struct OpenCopy {
  CopyMark mark = {};  // as the last step has left it in the source's head
  Garbage pages = {};  // those that are copied
};
using OpenCopies = std::vector<OpenCopy>;

std::string EncodeOpenCopies(const OpenCopies& copies);
// False: the bytes are damaged.
bool DecodeOpenCopies(std::string_view bytes, OpenCopies* copies);

absl::StatusOr<OpenCopies> ReadOpenCopies(const storage::Reader& reader, Partition partition);
// Replaces the record, or deletes it if `copies` is empty.
void WriteOpenCopies(Environment& env, Partition partition, const OpenCopies& copies);

// Turns the copies whose lease has ended into garbage. Returns whether others are left.
absl::StatusOr<bool> DiscardLapsedCopies(Environment& env, Partition partition);

}  // namespace kdb::exec
