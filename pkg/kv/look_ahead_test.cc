#include "pkg/kv/look_ahead.h"

#include <gtest/gtest.h>

#include <vector>

#include "pkg/exec/keyspace/encoding.h"

namespace kdb::kv {
namespace {

class PrefetchedKeys final : public storage::Reader {
 public:
  absl::StatusOr<bool> Get(std::string_view, std::string*) const override { return false; }
  std::unique_ptr<storage::Iterator> NewIterator(std::string_view,
                                                 std::string_view) const override {
    return nullptr;
  }
  void Prefetch(std::span<const std::string_view> keys) const override {
    seen.insert(seen.end(), keys.begin(), keys.end());
  }

  mutable std::vector<std::string> seen;
};

wire::Op OpOn(uint16_t slot, std::string_view key) {
  wire::Op op;
  op.slots = {slot};
  op.commands.push_back({"get", key});
  return op;
}

std::string HeadOf(uint16_t slot, std::string_view key) {
  std::string head;
  exec::HeadKey(slot, key, &head);
  return head;
}

TEST(LookAheadTest, AsksForTheHeadsOfTheNextOps) {
  const std::vector<wire::Op> ops(40, OpOn(7, "key"));
  const PrefetchedKeys reader;
  LookAhead look_ahead(reader, ops);
  look_ahead.Reach(0);
  const size_t at_once = reader.seen.size();
  EXPECT_EQ(reader.seen, std::vector<std::string>(at_once, HeadOf(7, "key")));
  EXPECT_GT(at_once, 1u);
  look_ahead.Reach(1);
  EXPECT_EQ(reader.seen.size(), at_once);
  for (size_t i = 2; i < ops.size(); ++i) look_ahead.Reach(i);
  EXPECT_EQ(reader.seen.size(), ops.size());
}

TEST(LookAheadTest, LeavesOutWhatHasNotOneKey) {
  std::vector<wire::Op> ops{OpOn(1, "a"), OpOn(2, "b"), OpOn(3, "c")};
  ops[0].slots.push_back(9);
  ops[1].commands[0].resize(1);
  ops.push_back(OpOn(4, "d"));
  const PrefetchedKeys reader;
  LookAhead(reader, ops).Reach(0);
  EXPECT_EQ(reader.seen, (std::vector<std::string>{HeadOf(3, "c"), HeadOf(4, "d")}));
}

}  // namespace
}  // namespace kdb::kv
