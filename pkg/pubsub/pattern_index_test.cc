#include "pkg/pubsub/pattern_index.h"

#include <gtest/gtest.h>

#include <set>

#include "pkg/base/random.h"

namespace kdb::pubsub {
namespace {

TEST(PatternIndexTest, FindsTheSameAsTryingEveryPattern) {
  Random random(1);
  auto text = [&random](std::string_view letters) {
    std::string made(random.Uniform(5), ' ');
    for (char& c : made) c = letters[random.Uniform(letters.size())];
    return made;
  };
  PatternIndex index;
  std::set<std::string> patterns;
  for (int i = 0; i < 3000; ++i) {
    const std::string pattern = text("aab*?[]\\"), channel = text("aab*\\");
    patterns.erase(pattern) > 0 ? index.Remove(pattern)
                                : index.Add(*patterns.insert(pattern).first);
    std::multiset<std::string> found, expected;
    index.Match(channel, [&found](const std::string& match) { found.insert(match); });
    for (const std::string& each : patterns) {
      if (redis::GlobMatch(each, channel)) expected.insert(each);
    }
    ASSERT_EQ(found, expected) << channel;
  }
}

}  // namespace
}  // namespace kdb::pubsub
