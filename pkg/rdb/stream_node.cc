#include "pkg/rdb/stream_node.h"

#include "pkg/base/coding.h"
#include "pkg/rdb/format.h"
#include "pkg/rdb/output.h"

namespace kdb::rdb {
namespace {

constexpr int64_t kNodeEntries = 100;
constexpr size_t kNodeBytes = 4096;

}  // namespace

void AppendRawId(std::string& out, StreamId id) {
  AppendBig(out, id.ms);
  AppendBig(out, id.seq);
}

void AppendLengthId(std::string& out, StreamId id) {
  AppendLength(out, id.ms);
  AppendLength(out, id.seq);
}

bool StreamNode::HasRoomFor(const StreamEntry& entry) const {
  return empty() || (entries_ < kNodeEntries && bytes() + EncodedBytes(entry) <= kNodeBytes);
}

bool StreamNode::HasNodeFields(const StreamEntry& entry) const {
  if (entry.fields.size() != 2 * fields_.size()) return false;
  for (size_t i = 0; i < fields_.size(); ++i) {
    if (entry.fields[2 * i] != fields_[i]) return false;
  }
  return true;
}

void StreamNode::Add(const StreamEntry& entry) {
  if (entries_++ == 0) {
    id_ = entry.id;
    for (size_t i = 0; i < entry.fields.size(); i += 2) fields_.emplace_back(entry.fields[i]);
  }
  const bool shares = HasNodeFields(entry);
  const int64_t fields = std::ssize(entry.fields) / 2;
  items_.AddInteger(shares ? kEntryHasNodeFields : 0);
  items_.AddInteger(static_cast<int64_t>(entry.id.ms - id_.ms));
  items_.AddInteger(static_cast<int64_t>(entry.id.seq - id_.seq));
  if (!shares) items_.AddInteger(fields);
  for (size_t i = 0; i < entry.fields.size(); ++i) {
    if (!shares || i % 2 == 1) items_.Add(entry.fields[i]);
  }
  items_.AddInteger(shares ? fields + 3 : 2 * fields + 4);
}

void StreamNode::Finish(std::string& out) {
  ListpackWriter listpack;
  listpack.AddInteger(entries_);
  listpack.AddInteger(0);  // deleted entries
  listpack.AddInteger(std::ssize(fields_));
  for (const std::string& name : fields_) listpack.Add(name);
  listpack.AddInteger(0);
  listpack.AddAll(items_);
  AppendLength(out, 2 * sizeof(uint64_t));
  AppendRawId(out, id_);
  AppendString(out, listpack.Finish());
  items_ = {};
  fields_.clear();
  entries_ = 0;
}

}  // namespace kdb::rdb
