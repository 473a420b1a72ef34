// For the golden logs: prints results for the reader. The digests after them cover all bytes.
#pragma once

#include <map>
#include <span>
#include <string>
#include <string_view>

#include "pkg/exec/keyspace/database.h"
#include "pkg/shard/key_set.h"
#include "pkg/wire/loan.h"

namespace kdb::kv::golden {

// A log never changes, so the older ones keep the numbers of pkg/wire/FORMAT.md for their codes.
// All functions but Keys return whole lines. Not thread-safe.
class ResultPrinter {
 public:
  // From now on, codes have names and answers have details.
  void UseWords() { words_ = true; }
  bool uses_words() const { return words_; }
  // Lets Keys print the name of this key.
  void NoteKey(std::string_view key) { names_[shard::KeyIdOf(key)] = key; }

  // The result of any entry.
  std::string Entry(std::string_view result) const;
  // The reply to an op of a loan.
  std::string Loan(const wire::Op& op, std::string_view reply) const;
  // The result of an entry for a limit, and the limit afterwards.
  std::string Limit(std::string_view result, const exec::DatabaseLimit& limit) const;
  // The sorted names of a few keys, or the number of many.
  std::string Keys(std::span<const shard::KeyId> ids) const;

 private:
  std::string Run(const wire::RunAnswer& run) const;
  std::string Refusal(std::span<const uint16_t> slots, std::span<const shard::KeyId> keys) const;

  bool words_ = false;
  std::map<shard::KeyId, std::string> names_;
};

}  // namespace kdb::kv::golden
