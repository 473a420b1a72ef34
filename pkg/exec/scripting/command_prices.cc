// e2e/bench/script_prices.py measures these prices. A step stands for about 20 ns.
#include "pkg/exec/scripting/command_prices.h"

#include <algorithm>
#include <utility>

#include "pkg/base/crc32c.h"
#include "pkg/exec/budget.h"
#include "pkg/redis/stream_trim.h"

namespace kdb::exec {
namespace {

constexpr uint64_t kStepsOfKnownKey = 15;
constexpr uint64_t kStepsOfMissingKey = 100;  // the engine's filters answer
constexpr uint64_t kStepsOfStoredKey = 600;
constexpr uint64_t kStepsOfKeyToChange = 350;  // its new records pay the rest
constexpr uint64_t kKeyBytesPerStep = 4;       // keys are hashed several times
constexpr uint64_t kOtherBytesPerStep = 16;
constexpr uint64_t kRecordBytesPer16Steps = 24;
constexpr uint64_t kValueBytesPerStep = 8;
constexpr uint64_t kDiscountOfKnownPages = 8;
constexpr uint64_t kMostWorkOnKnownPages = 8000;  // the paths to both ends of a huge key
constexpr size_t kMostKnownPages = 32'768;
constexpr size_t kMostKnownPageBytes = 32 << 20;   // the engine's caches hold that
constexpr int64_t kStepsOfPageReadBefore = 120;    // it comes from the engine's caches
constexpr int64_t kStepsOfPageChangedBefore = 20;  // it is in the batch's memory
constexpr int64_t kKnownPageBytesPerStep = 64;
constexpr int64_t kStepsOfKnownSearch = 15;

// These options make a trim search the pending entries. A value that looks like one counts, too.
bool SearchesGroups(const redis::Command& command, std::span<const std::string_view> args) {
  static constexpr auto kKeep = redis::StreamRefs::kKeep;
  return command.is(redis::kTrimsStream) && std::ranges::any_of(args, [](std::string_view arg) {
           return redis::ParseStreamRefs(arg).value_or(kKeep) != kKeep;
         });
}

}  // namespace

// A full page then costs about as much as a stored key. `work` bounds the price of huge elements.
uint64_t StepsOfListPages(const redis::Command& command, uint64_t bytes_read, uint64_t work) {
  constexpr uint64_t kBytesOfHead = 1 << 10;
  constexpr uint64_t kPageBytesPerStep = 2;
  if ((command.categories & redis::acl::kList) == 0 || command.is(redis::kWorksAtEnds)) return 0;
  return std::min((std::max(bytes_read, kBytesOfHead) - kBytesOfHead) / kPageBytesPerStep, work);
}

void CommandPrices::Begin(const redis::Command& command, std::span<const std::string_view> args,
                          std::span<const int> keys, uint8_t database) {
  size_t bytes = 0, key_bytes = 0;
  for (const std::string_view arg : args) bytes += arg.size();
  new_keys_ = 0;
  for (const int at : keys) {
    const std::string_view key = args[static_cast<size_t>(at)];
    const uint32_t checksum = ExtendCrc32c(database + 1U, key);
    if (std::exchange(recent_[checksum % recent_.size()], checksum) != checksum) ++new_keys_;
    key_bytes += key.size();
  }
  argument_steps_ = bytes / kOtherBytesPerStep + key_bytes / kKeyBytesPerStep +
                    (keys.size() - new_keys_) * kStepsOfKnownKey;
  // At the ends of a key, a command meets the pages that the last one used.
  uses_known_pages_ =
      new_keys_ == 0 && command.is(redis::kWorksAtEnds) && !SearchesGroups(command, args);
  works_on_list_ = (command.categories & redis::acl::kList) != 0;
}

uint64_t CommandPrices::StepsOfWork(uint64_t work) const {
  const uint64_t known = uses_known_pages_ ? std::min(work, kMostWorkOnKnownPages) : 0;
  return known / kDiscountOfKnownPages + (work - known);
}

// A root lies in its key's head, so it is known if the key is.
std::optional<int64_t> CommandPrices::UsePage(PageUse use, PagePool::Id page, size_t bytes) {
  const int64_t of_bytes = static_cast<int64_t>(bytes) / kKnownPageBytesPerStep;
  if (page.second == 0) {
    return new_keys_ == 0 ? std::optional(kStepsOfPageChangedBefore + of_bytes) : std::nullopt;
  }
  const auto known = pages_.find(page);
  if (known == pages_.end()) {
    if (pages_.size() < kMostKnownPages && page_bytes_ + bytes <= kMostKnownPageBytes) {
      pages_.emplace(page, use);
      page_bytes_ += bytes;
    }
    return std::nullopt;
  }
  const bool changed = known->second == PageUse::kChange;
  if (use == PageUse::kRead) {
    bytes_read_again_ += bytes;
  } else if (!changed) {
    known->second = PageUse::kChange;
    return std::nullopt;
  }
  return (changed ? kStepsOfPageChangedBefore : kStepsOfPageReadBefore) + of_bytes;
}

int64_t CommandPrices::StepsOfSearch() const {
  return new_keys_ == 0 ? kStepsOfKnownSearch : kStepsPerSearch;
}

uint64_t CommandPrices::StepsOfRest(const CommandCounts& counts) const {
  const uint64_t of_found_key =
      counts.new_record_bytes > 0 ? kStepsOfKeyToChange : kStepsOfStoredKey;
  return argument_steps_ +
         new_keys_ * (counts.found_something ? of_found_key : kStepsOfMissingKey) +
         counts.bytes_read / kBytesReadPerStep +
         counts.new_record_bytes * 16 / kRecordBytesPer16Steps +
         counts.new_value_bytes / kValueBytesPerStep;
}

}  // namespace kdb::exec
