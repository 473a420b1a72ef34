#include "pkg/hashcheck/state_hasher.h"

#include <algorithm>

#include "pkg/base/siphash.h"
#include "pkg/base/status.h"

namespace kdb::hashcheck {

absl::StatusOr<size_t> StateHasher::Step(const storage::Reader& snapshot, size_t bytes) {
  // A chain: each key and each value is hashed under the digest of all before it.
  auto it = snapshot.NewScan(next_, {});
  size_t seen = 0;
  for (it->SeekToFirst(); it->Valid(); it->Next()) {
    const std::string_view prefix = it->key().substr(0, kMaxRangeStartBytes);
    if (last_prefix_ && prefix != *last_prefix_) {
      next_ = prefix;
      done_ = true;
      return seen;
    }
    if (seen > 0 && seen >= bytes) {
      next_ = it->key();
      return seen;
    }
    digest_ = SipHash24({digest_, 0}, it->key());
    digest_ = SipHash24({digest_, 1}, it->value());
    const size_t size = it->key().size() + it->value().size();
    seen += size;
    left_ -= std::min<uint64_t>(left_, size);
    if (left_ == 0) last_prefix_ = prefix;
  }
  KDB_RETURN_IF_ERROR(it->status());
  next_.clear();
  done_ = true;
  return seen;
}

absl::StatusOr<uint64_t> StateDigest(const storage::Reader& reader) {
  StateHasher hasher;
  KDB_RETURN_IF_ERROR(hasher.Step(reader, SIZE_MAX).status());
  return hasher.digest();
}

}  // namespace kdb::hashcheck
