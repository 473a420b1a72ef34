#include "pkg/storage/key_index.h"

#include <gtest/gtest.h>

#include <deque>
#include <string>
#include <thread>

namespace kdb::storage {
namespace {

struct Named {
  std::string name;
  std::string_view key() const { return name; }
};
constexpr size_t kSameHash = 7;

TEST(KeyIndexTest, KeysOfOneHashAreToldApart) {
  std::deque<Named> records{{"a"}, {"b"}, {"c"}};
  KeyIndex<Named> index(0);
  for (Named& record : records) index.Add(&record, kSameHash);
  for (Named& record : records) EXPECT_EQ(index.Find(record.name, kSameHash), &record);
  EXPECT_EQ(index.Find("d", kSameHash), nullptr);
  EXPECT_EQ(index.Find("a", kSameHash + 1), nullptr);
}

TEST(KeyIndexTest, FindsAllWhileItGrows) {
  constexpr size_t kRecords = 10'000;
  const size_t first_bytes = KeyIndex<Named>(0).bytes();
  std::deque<Named> records;
  KeyIndex<Named> index(0);
  for (size_t i = 0; i < kRecords; ++i) {
    index.Add(&records.emplace_back(Named{std::to_string(i)}), std::hash<size_t>()(i));
  }
  EXPECT_EQ(index.size(), kRecords);
  EXPECT_GT(index.bytes(), first_bytes);
  for (size_t i = 0; i < kRecords; ++i) {
    EXPECT_EQ(index.Find(std::to_string(i), std::hash<size_t>()(i)), &records[i]);
  }
}

TEST(KeyIndexTest, LosesNoneThatComesWhileTheNextTableIsFilled) {
  constexpr size_t kRecords = 200'000;  // the last tables are in huge pages
  auto hash = [](const Named& record) { return std::hash<std::string>()(record.name); };
  std::deque<Named> records;
  KeyIndex<Named> index(0);
  for (size_t i = 0; i < kRecords; ++i) {
    Named& record = records.emplace_back(Named{std::to_string(i)});
    index.Add(&record, hash(record));
    ASSERT_EQ(index.Find(record.name, hash(record)), &record);
  }
  for (Named& record : records) ASSERT_EQ(index.Find(record.name, hash(record)), &record);
}

TEST(KeyIndexTest, DoesNotGrowForWhatWasExpected) {
  constexpr size_t kRecords = 5000;
  KeyIndex<Named> index(kRecords);
  const size_t bytes = index.bytes();
  Named record{"a"};
  for (size_t i = 0; i < kRecords; ++i) index.Add(&record, i);
  EXPECT_EQ(index.bytes(), bytes);
}

TEST(KeyIndexTest, WhatWasAddedIsFoundByOthersMeanwhile) {
  constexpr size_t kRecords = 20'000;
  std::deque<Named> records;
  for (size_t i = 0; i < kRecords; ++i) records.emplace_back(Named{std::to_string(i)});
  KeyIndex<Named> index(0);
  std::atomic<size_t> added = 0;
  std::thread reader([&] {
    for (size_t seen = 0; seen < kRecords;) {
      const size_t now = added.load(std::memory_order_acquire);
      for (; seen < now; ++seen) EXPECT_EQ(index.Find(records[seen].name, seen), &records[seen]);
    }
  });
  for (size_t i = 0; i < kRecords; ++i) {
    index.Add(&records[i], i);
    added.store(i + 1, std::memory_order_release);
  }
  reader.join();
}

}  // namespace
}  // namespace kdb::storage
