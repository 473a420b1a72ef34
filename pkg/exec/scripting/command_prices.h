// The steps that a script pays for a command, from kPriceLevel on. pkg/script adds the price of
// the call and of reading the reply.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "pkg/exec/work.h"
#include "pkg/redis/command.h"

namespace kdb::exec {

// Counts of one command. They are the same on every replica.
struct CommandCounts {
  uint64_t bytes_read = 0;
  uint64_t new_record_bytes = 0;  // keys and bookkeeping of the records that it is first to change
  uint64_t new_value_bytes = 0;
  bool found_something = false;
};

// From kGuardLevel on, this comes on top for a command that reads inside a large list. A list's
// pages take little work, so fetching them from the engine is most of its time.
uint64_t StepsOfListPages(const redis::Command& command, uint64_t bytes_read, uint64_t work);

// For one script. A key that the script has just used is cheap, because the engine has it at hand.
// That is a model: the prices never ask a real cache.
class CommandPrices {
 public:
  // Call it before each command. `keys` are positions in `args`.
  void Begin(const redis::Command& command, std::span<const std::string_view> args,
             std::span<const int> keys, uint8_t database);
  // `work`: what the command has counted itself (work.h).
  uint64_t StepsOfWork(uint64_t work) const;
  uint64_t StepsOfRest(const CommandCounts& counts) const;

  // False where other rules price the command's pages: in a list, and at the ends of a known key.
  bool prices_pages() const { return !uses_known_pages_ && !works_on_list_; }

  // From kParityLevel on, a command asks these while it works, if prices_pages().

  // Notes the use of a page, whose number is 0 for a root. Returns its steps if the script has used
  // it in this way before.
  std::optional<int64_t> UsePage(PageUse use, PagePool::Id page, size_t bytes);
  int64_t StepsOfSearch() const;
  // Counts the bytes of all pages whose price UsePage has given for reading them.
  uint64_t bytes_read_again() const { return bytes_read_again_; }

 private:
  std::array<uint32_t, 64> recent_ = {};  // checksums of keys
  uint64_t argument_steps_ = 0;
  uint64_t new_keys_ = 0;
  bool uses_known_pages_ = false;
  bool works_on_list_ = false;
  absl::flat_hash_map<PagePool::Id, PageUse> pages_;  // a change outweighs a read
  size_t page_bytes_ = 0;                             // of those pages, at their first use
  uint64_t bytes_read_again_ = 0;
};

}  // namespace kdb::exec
