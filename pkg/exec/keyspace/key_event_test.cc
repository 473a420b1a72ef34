#include "pkg/exec/keyspace/key_event.h"

#include <gtest/gtest.h>

#include <array>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "pkg/base/random.h"

namespace kdb::exec {
namespace {

auto FieldsOfEvent(const KeyEvent& event) {
  return std::tuple(event.database, event.event_class, event.name, event.key, event.value);
}

TEST(KeyEventListTest, ReturnsWhatWasAdded) {
  const std::array<std::string, 4> texts = {"", "a", "b", std::string(300, 'x')};
  for (uint64_t seed = 0; seed < 50; ++seed) {
    Random random(seed);
    const auto text = [&] { return std::string_view(texts[random.Next() % texts.size()]); };
    KeyEvents events;
    std::vector<decltype(FieldsOfEvent({}))> added, visited;
    size_t bytes = 0;
    redis::DatabaseSet databases;
    for (uint64_t i = 0; i < seed; ++i) {
      const KeyEvent event{static_cast<uint8_t>(random.Next() % redis::kDatabases),
                           random.OneIn(2) ? redis::kExpiredEvents : redis::kNewKeyEvents, text(),
                           text(), random.OneIn(2) ? std::optional(text()) : std::nullopt};
      events.Add(event);
      added.push_back(FieldsOfEvent(event));
      bytes += event.key.size() + event.value.value_or("").size();
      databases.set(event.database);
    }
    events.ForEach([&](const KeyEvent& event) { visited.push_back(FieldsOfEvent(event)); });
    EXPECT_EQ(visited, added) << "seed " << seed;
    EXPECT_EQ(events.size(), added.size());
    EXPECT_EQ(events.bytes(), bytes);
    EXPECT_EQ(events.databases(), databases);
    events.Clear();
    events.ForEach([](const KeyEvent&) { ADD_FAILURE() << "an event is left"; });
  }
}

}  // namespace
}  // namespace kdb::exec
