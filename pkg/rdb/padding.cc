#include "pkg/rdb/padding.h"

#include "pkg/base/check.h"
#include "pkg/base/coding.h"
#include "pkg/rdb/input.h"
#include "pkg/rdb/output.h"
#include "pkg/rdb/packed.h"

namespace kdb::rdb {
namespace {

// An item's size counts the 5 bytes before a long text. It is disputed if it fills two or more
// groups of 7 bits with ones. Returns the number of those groups, or 0.
size_t DisputedGroups(std::string_view text) {
  for (const size_t groups : {2, 3, 4}) {
    if (text.size() + 5 == (size_t{1} << (7 * groups)) - 1) return groups;
  }
  return 0;
}

}  // namespace

bool HasDisputedSize(std::string_view text) { return DisputedGroups(text) != 0; }

std::string WithoutPadding(std::string_view node) {
  Input in(node, {.string_bytes = node.size()});
  std::string id;
  std::string padded;
  KDB_CHECK(in.String(&id) && in.String(&padded));

  // Writing the items again tells where each of them ends.
  constexpr size_t kTotalBytes = sizeof(uint32_t);
  constexpr size_t kHeadBytes = kTotalBytes + sizeof(uint16_t);
  PackedReader items(Packing::kListpack, padded);
  ListpackWriter again;
  std::string rest;  // all after the total size
  size_t copied = kTotalBytes;
  for (std::string item; items.Next(&item);) {
    again.Add(item);
    const size_t groups = DisputedGroups(item);
    if (groups == 0) continue;
    const size_t zero = kHeadBytes + again.bytes() - groups - 1;
    rest.append(padded, copied, zero - copied).push_back('\x7F');  // replaces 00 FF
    copied = zero + 2;
  }
  rest.append(padded, copied);

  std::string out;
  AppendString(out, id);
  AppendLength(out, kTotalBytes + rest.size());
  AppendLittle(out, static_cast<uint32_t>(kTotalBytes + rest.size()));
  return out + rest;
}

}  // namespace kdb::rdb
