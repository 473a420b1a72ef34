// The part of PayloadEncoder that writes streams, as Type::kStream3.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "pkg/rdb/element.h"
#include "pkg/rdb/stream_node.h"

namespace kdb::rdb {

class StreamEncoder {
 public:
  void Add(const Element& element);
  // Returns about the size of the value so far.
  size_t bytes() const;
  // Appends the value. Without a StreamInfo, the counters follow from the entries.
  void Finish(std::string& out);

 private:
  void AddEntry(const StreamEntry& entry);
  void EndNode();
  void EndConsumer();
  void EndGroup();

  // The format states each count before its items, so every level is buffered until it ends.
  std::string nodes_;
  uint64_t node_count_ = 0;
  uint64_t length_ = 0;
  StreamId first_id_;
  StreamId top_id_;
  std::optional<StreamInfo> info_;
  StreamNode node_;

  std::string groups_;
  uint64_t group_count_ = 0;
  bool in_group_ = false;
  std::vector<Pending> pending_;  // of the open group
  std::string consumers_;
  uint64_t consumer_count_ = 0;
  std::optional<size_t> consumer_begin_;  // the open consumer's first entry in pending_
};

}  // namespace kdb::rdb
