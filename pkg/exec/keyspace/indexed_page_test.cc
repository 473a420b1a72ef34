#include "pkg/exec/keyspace/indexed_page.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "pkg/base/coding.h"
#include "pkg/base/random.h"

namespace kdb::exec {
namespace {

using namespace std::string_literals;

struct OwnedEntry {
  std::string key = {};
  std::string value = {};
  uint64_t child = 0;
  uint64_t count = 1;
};
using Entries = std::vector<OwnedEntry>;

std::string Encoded(uint8_t height, const Entries& entries) {
  std::string page(1, static_cast<char>(height));
  for (const OwnedEntry& entry : entries) {
    AppendLengthPrefixed(page, entry.key);
    if (height == 0) {
      AppendLengthPrefixed(page, entry.value);
    } else {
      AppendVarint(page, entry.child);
      AppendVarint(page, entry.count);
    }
  }
  return page;
}

void ExpectPage(const IndexedPage& page, uint8_t height, const Entries& entries) {
  ASSERT_EQ(page.bytes(), Encoded(height, entries));
  ASSERT_EQ(page.entries(), entries.size());
  uint64_t count = 0;
  for (size_t i = 0; i < entries.size(); count += entries[i++].count) {
    const PageEntry entry = page.At(i);
    ASSERT_EQ(entry.key, entries[i].key);
    ASSERT_EQ(entry.value, entries[i].value);
    ASSERT_EQ(entry.child, entries[i].child);
    ASSERT_EQ(entry.count, entries[i].count);
    if (height == 0) continue;
    ASSERT_EQ(page.CountBefore(i), count);
    ASSERT_EQ(page.FindRank(count).index, i);
    ASSERT_EQ(page.FindRank(count + entry.count - 1).before, count);
  }
  ASSERT_EQ(page.count(), count);
}

// Lengths and numbers take one byte or several, so edits move the entries behind them.
OwnedEntry RandomEntry(uint8_t height, Random& random) {
  auto text = [&] {
    return std::string(random.OneIn(4) ? 120 + random.Uniform(16) : random.Uniform(4),
                       static_cast<char>(random.Next()));
  };
  auto number = [&] { return 1 + (random.Next() >> (24 + random.Uniform(40))); };
  if (height == 0) return {.key = text(), .value = text()};
  return {.key = text(), .child = number(), .count = number()};
}

void Edit(IndexedPage& page, Entries& entries, Random& random) {
  const OwnedEntry other = RandomEntry(page.height(), random);
  const size_t index = random.Uniform(entries.size() + 1);
  const auto at = entries.begin() + static_cast<ptrdiff_t>(index);
  if (at == entries.end() || random.OneIn(2)) {
    page.Insert(index, {other.key, other.value, other.child, other.count});
    entries.insert(at, other);
  } else if (random.OneIn(10)) {
    ExpectPage(page.Split(index), page.height(), {at, entries.end()});
    entries.erase(at, entries.end());
  } else if (random.OneIn(5)) {
    const size_t count = random.Uniform(entries.size() - index + 1);
    page.Erase(index, index + count);
    entries.erase(at, at + static_cast<ptrdiff_t>(count));
  } else if (random.OneIn(2)) {
    page.SetKey(index, at->key = other.key);
  } else if (page.height() == 0) {
    page.SetValue(index, at->value = other.value);
  } else {
    page.SetCount(index, at->count = other.count);
  }
}

TEST(IndexedPageTest, EditsGiveTheBytesOfAFreshEncoding) {
  for (const uint8_t height : {0, 1}) {
    Random random(1);
    IndexedPage page(height);
    Entries entries;
    for (int step = 0; step < 5000 && !HasFailure(); ++step) {
      SCOPED_TRACE(step);
      Edit(page, entries, random);
      ExpectPage(page, height, entries);
      if (entries.empty()) continue;
      IndexedPage loaded;
      ASSERT_TRUE(loaded.Load(std::string(page.bytes())));
      ExpectPage(loaded, height, entries);
    }
  }
}

TEST(IndexedPageTest, APageMayHaveHundredsOfEntries) {
  for (const uint8_t height : {0, 1}) {
    const Entries entries(700, {.child = height});
    IndexedPage page;
    ASSERT_TRUE(page.Load(Encoded(height, entries)));
    ExpectPage(page, height, entries);
  }
}

TEST(IndexedPageTest, KeysCompareAsUnsignedBytes) {
  IndexedPage page;
  ASSERT_TRUE(page.Load(Encoded(0, {{""}, {"a"}, {"a\0"s}, {"\xff"}})));
  EXPECT_EQ(page.LowerBound(""), 0u);
  EXPECT_EQ(page.UpperBound(""), 1u);
  EXPECT_EQ(page.LowerBound("a\0"s), 2u);
  EXPECT_EQ(page.UpperBound("\x80"), 3u);
  EXPECT_EQ(page.LowerBound("\xff\xff"), 4u);
}

TEST(IndexedPageTest, APageThatEndsWithinAnEntryIsDamaged) {
  for (const uint8_t height : {0, 1}) {
    const OwnedEntry entry{std::string(200, 'k'), std::string(200, 'v'), 1 << 20, 1 << 10};
    const size_t first_end = Encoded(height, {entry}).size();
    const std::string page = Encoded(height, {entry, entry});
    for (size_t size = 0; size < page.size(); ++size) {
      EXPECT_EQ(IndexedPage().Load(page.substr(0, size)), size == first_end) << size;
    }
  }
}

TEST(IndexedPageTest, ANumberWithoutAnEndIsDamage) {
  EXPECT_FALSE(IndexedPage().Load("\1\0\1"s + std::string(10, '\x80') + "\1"));
}

}  // namespace
}  // namespace kdb::exec
