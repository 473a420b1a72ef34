// Writes the ids of a stream, and the nodes that hold its entries.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "pkg/rdb/element.h"
#include "pkg/rdb/packed.h"

namespace kdb::rdb {

// An id as 16 bytes, and as two lengths.
void AppendRawId(std::string& out, StreamId id);
void AppendLengthId(std::string& out, StreamId id);

// Collects neighbouring entries, up to Redis's default bounds for a node.
class StreamNode {
 public:
  bool empty() const { return entries_ == 0; }
  size_t bytes() const { return items_.bytes(); }
  // An empty node has room for any entry.
  bool HasRoomFor(const StreamEntry& entry) const;
  void Add(const StreamEntry& entry);
  // Appends the node, which is not empty, and starts the next.
  void Finish(std::string& out);

 private:
  bool HasNodeFields(const StreamEntry& entry) const;

  StreamId id_;
  std::vector<std::string> fields_;
  ListpackWriter items_;
  int64_t entries_ = 0;
};

}  // namespace kdb::rdb
