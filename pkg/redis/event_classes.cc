#include "pkg/redis/event_classes.h"

#include <algorithm>

#include "pkg/base/apply_levels.h"

namespace kdb::redis {
namespace {

struct Letter {
  char letter;
  uint32_t classes;
};

constexpr uint32_t kAll = kGenericEvents | kStringEvents | kExpiredEvents | kListEvents |
                          kSetEvents | kHashEvents | kSortedSetEvents | kStreamEvents |
                          kEvictedEvents | kOtherEvents;

// In the order of CONFIG GET; 'A' stands for all of these.
constexpr Letter kEvents[] = {
    {'g', kGenericEvents}, {'$', kStringEvents},    {'l', kListEvents},    {'s', kSetEvents},
    {'h', kHashEvents},    {'z', kSortedSetEvents}, {'x', kExpiredEvents}, {'e', kEvictedEvents},
    {'t', kStreamEvents},  {'d', kOtherEvents},
};
constexpr Letter kOthers[] = {{'n', kNewKeyEvents},
                              {'K', kKeyspaceChannels},
                              {'E', kKeyeventChannels},
                              {'m', kKeyMissEvents}};

}  // namespace

std::optional<uint32_t> ParseEventClasses(std::string_view letters) {
  uint32_t classes = 0;
  for (char c : letters) {
    const auto is = [c](const Letter& letter) { return letter.letter == c; };
    const Letter* event = std::find_if(std::begin(kEvents), std::end(kEvents), is);
    const Letter* other = std::find_if(std::begin(kOthers), std::end(kOthers), is);
    if (c == 'A') {
      classes |= kAll;
    } else if (event != std::end(kEvents)) {
      classes |= event->classes;
    } else if (other != std::end(kOthers)) {
      classes |= other->classes;
    } else {
      return std::nullopt;
    }
  }
  return classes;
}

std::string FormatEventClasses(uint32_t classes) {
  std::string letters;
  if ((classes & kAll) == kAll) {
    letters += 'A';
  } else {
    for (const Letter& letter : kEvents) {
      if ((classes & letter.classes) != 0) letters += letter.letter;
    }
  }
  for (const Letter& letter : kOthers) {
    if ((classes & letter.classes) != 0) letters += letter.letter;
  }
  return letters;
}

std::string StoredEventClasses(uint32_t classes, uint32_t level) {
  const bool drops_new_keys = level < kNewKeyClassLevel && (classes & kAll) == kAll;
  return FormatEventClasses(drops_new_keys ? classes & ~kNewKeyEvents : classes);
}

}  // namespace kdb::redis
