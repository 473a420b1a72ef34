#include "pkg/testing/sim/page_audit.h"

#include <gtest/gtest.h>

#include "pkg/base/coding.h"
#include "pkg/exec/keyspace/encoding.h"
#include "pkg/kv/system_records.h"
#include "pkg/testing/engine/memory_engine.h"

namespace kdb::sim {
namespace {

TEST(PageAuditTest, APageOfAHeldSlotNeedsAnOwner) {
  constexpr shard::Slot kSlot = shard::kSlots - 1;
  const std::unique_ptr<storage::Engine> engine = storage::NewMemoryEngine();
  auto put = [&engine](const std::string& key, const std::string& value) {
    const std::unique_ptr<storage::WriteBatch> batch = engine->NewBatch();
    batch->Put(key, value);
    ASSERT_TRUE(engine->Write(*batch).ok());
  };
  std::string key;
  exec::PageKey(kSlot, /*generation=*/5, /*number=*/2, &key);
  put(key, std::string(1, '\0'));  // an empty leaf
  put(kv::SlotKey(kSlot), kv::EncodeSlotRecord({.state = kv::SlotState::kImporting, .epoch = 1}));
  EXPECT_EQ(AuditPages(*engine).value().garbage, 0u);

  put(kv::SlotKey(kSlot), kv::EncodeSlotRecord({.state = kv::SlotState::kOwned, .epoch = 1}));
  EXPECT_NE(AuditPages(*engine).status().message().find("without an owner"), std::string::npos);

  std::string garbage;
  for (const uint64_t generation_height_page_count : {5, 0, 2, 0}) {
    AppendVarint(garbage, generation_height_page_count);
  }
  exec::GarbageKey(kSlot, 1, &key);
  put(key, garbage);
  EXPECT_EQ(AuditPages(*engine).value().garbage, 1u);

  std::string copies;
  for (const uint64_t mark_and_lease : {5, 3000}) AppendVarint(copies, mark_and_lease);
  AppendLengthPrefixed(copies, garbage);
  std::string copies_key;
  exec::RecordPrefix(kSlot, exec::RecordKind::kCopies, &copies_key);
  put(copies_key, copies);
  EXPECT_FALSE(AuditPages(*engine).ok()) << "the page has two owners";
  put(key, "\x05");  // garbage without pages
  EXPECT_EQ(AuditPages(*engine).value().open_copies, 1u);
}

}  // namespace
}  // namespace kdb::sim
