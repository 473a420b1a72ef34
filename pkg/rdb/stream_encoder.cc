#include "pkg/rdb/stream_encoder.h"

#include <algorithm>

#include "pkg/rdb/format.h"
#include "pkg/rdb/output.h"

namespace kdb::rdb {
namespace {

// Redis's default bounds for a node.
constexpr int64_t kNodeEntries = 100;
constexpr size_t kNodeBytes = 4096;

void AppendRawId(std::string& out, StreamId id) {
  AppendBig(out, id.ms);
  AppendBig(out, id.seq);
}

void AppendLengthId(std::string& out, StreamId id) {
  AppendLength(out, id.ms);
  AppendLength(out, id.seq);
}

}  // namespace

void StreamEncoder::Add(const Element& element) {
  if (const auto* entry = std::get_if<StreamEntry>(&element)) {
    AddEntry(*entry);
  } else if (const auto* info = std::get_if<StreamInfo>(&element)) {
    info_ = *info;
  } else if (const auto* group = std::get_if<Group>(&element)) {
    EndGroup();
    AppendString(groups_, group->name);
    AppendLengthId(groups_, group->last_delivered_id);
    AppendLength(groups_, static_cast<uint64_t>(group->entries_read));
    ++group_count_;
    in_group_ = true;
  } else if (const auto* consumer = std::get_if<Consumer>(&element)) {
    EndConsumer();
    AppendString(consumers_, consumer->name);
    AppendLittle(consumers_, consumer->seen_ms);
    AppendLittle(consumers_, consumer->active_ms);
    ++consumer_count_;
    consumer_begin_ = pending_.size();
  } else {
    pending_.push_back(std::get<Pending>(element));
  }
}

size_t StreamEncoder::bytes() const {
  return nodes_.size() + node_.bytes() + groups_.size() + consumers_.size() +
         pending_.size() * sizeof(Pending);
}

bool StreamEncoder::HasNodeFields(const StreamEntry& entry) const {
  if (entry.fields.size() != 2 * node_fields_.size()) return false;
  for (size_t i = 0; i < node_fields_.size(); ++i) {
    if (entry.fields[2 * i] != node_fields_[i]) return false;
  }
  return true;
}

void StreamEncoder::AddEntry(const StreamEntry& entry) {
  if (node_entries_ == kNodeEntries || node_.bytes() + EncodedBytes(entry) > kNodeBytes) EndNode();
  if (node_entries_++ == 0) {
    node_id_ = entry.id;
    for (size_t i = 0; i < entry.fields.size(); i += 2) node_fields_.emplace_back(entry.fields[i]);
  }
  if (length_++ == 0) first_id_ = entry.id;
  top_id_ = entry.id;

  const bool shares = HasNodeFields(entry);
  const int64_t fields = std::ssize(entry.fields) / 2;
  node_.AddInteger(shares ? kEntryHasNodeFields : 0);
  node_.AddInteger(static_cast<int64_t>(entry.id.ms - node_id_.ms));
  node_.AddInteger(static_cast<int64_t>(entry.id.seq - node_id_.seq));
  if (!shares) node_.AddInteger(fields);
  for (size_t i = 0; i < entry.fields.size(); ++i) {
    if (!shares || i % 2 == 1) node_.Add(entry.fields[i]);
  }
  node_.AddInteger(shares ? fields + 3 : 2 * fields + 4);
}

void StreamEncoder::EndNode() {
  if (node_entries_ == 0) return;
  ListpackWriter listpack;
  listpack.AddInteger(node_entries_);
  listpack.AddInteger(0);  // deleted entries
  listpack.AddInteger(std::ssize(node_fields_));
  for (const std::string& name : node_fields_) listpack.Add(name);
  listpack.AddInteger(0);
  listpack.AddAll(node_);
  AppendLength(nodes_, 2 * sizeof(uint64_t));
  AppendRawId(nodes_, node_id_);
  AppendString(nodes_, listpack.Finish());
  ++node_count_;
  node_ = {};
  node_fields_.clear();
  node_entries_ = 0;
}

void StreamEncoder::EndConsumer() {
  if (!consumer_begin_) return;
  AppendLength(consumers_, pending_.size() - *consumer_begin_);
  for (size_t i = *consumer_begin_; i < pending_.size(); ++i) {
    AppendRawId(consumers_, pending_[i].id);
  }
  consumer_begin_.reset();
}

void StreamEncoder::EndGroup() {
  if (!in_group_) return;
  EndConsumer();
  std::sort(pending_.begin(), pending_.end(),
            [](const Pending& a, const Pending& b) { return a.id < b.id; });
  AppendLength(groups_, pending_.size());
  for (const Pending& pending : pending_) {
    AppendRawId(groups_, pending.id);
    AppendLittle(groups_, pending.delivered_ms);
    AppendLength(groups_, pending.deliveries);
  }
  AppendLength(groups_, consumer_count_);
  groups_.append(consumers_);
  pending_.clear();
  consumers_.clear();
  consumer_count_ = 0;
  in_group_ = false;
}

void StreamEncoder::Finish(std::string& out) {
  EndNode();
  EndGroup();
  const StreamInfo info = info_.value_or(StreamInfo{top_id_, {}, length_});
  AppendLength(out, node_count_);
  out.append(nodes_);
  AppendLength(out, length_);
  AppendLengthId(out, info.last_id);
  AppendLengthId(out, first_id_);
  AppendLengthId(out, info.max_deleted_id);
  AppendLength(out, info.entries_added);
  AppendLength(out, group_count_);
  out.append(groups_);
}

}  // namespace kdb::rdb
