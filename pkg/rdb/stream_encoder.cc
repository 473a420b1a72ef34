#include "pkg/rdb/stream_encoder.h"

#include <algorithm>

#include "pkg/base/coding.h"
#include "pkg/rdb/output.h"

namespace kdb::rdb {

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
  constexpr size_t kBytesPerPending = 32;  // DUMP counts it, so it must not follow a sizeof
  return nodes_.size() + node_.bytes() + groups_.size() + consumers_.size() +
         pending_.size() * kBytesPerPending;
}

void StreamEncoder::AddEntry(const StreamEntry& entry) {
  if (!node_.HasRoomFor(entry)) EndNode();
  node_.Add(entry);
  if (length_++ == 0) first_id_ = entry.id;
  top_id_ = entry.id;
}

void StreamEncoder::EndNode() {
  if (node_.empty()) return;
  node_.Finish(nodes_);
  ++node_count_;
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
