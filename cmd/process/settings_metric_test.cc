#include "cmd/process/settings_metric.h"

#include <gmock/gmock.h>

namespace kdb::process {
namespace {

TEST(SettingsMetricTest, ExportsDefaultsAndGivenValuesAsValidLabels) {
  config::Settings settings("kdb-test", "A test.", "1");
  uint64_t cache = 1 << 20, threads = 2, hidden = 0;
  std::string dir;
  std::vector<std::string> seeds;
  settings.AddBytes("cache", &cache, "cache", 0, 1 << 30);
  settings.Add("threads", &threads, "threads", 1, 8);
  settings.Add("dir", &dir, "directory");
  settings.Add("seeds", &seeds, "seeds");
  settings.Add("for-tests", &hidden, "", 0, 1);
  const char* argv[] = {"kdb-test", "--cache=64MiB", "--dir=/caf\xe9", "--seeds=a:1, b:2"};
  ASSERT_TRUE(settings.Parse(4, argv).ok());

  obs::Registry registry;
  ExportSettings(settings, registry);
  std::vector<std::string> exported;
  for (const auto& family : registry.prometheus()->Collect()) {
    for (const auto& series : family.metric) {
      exported.push_back(series.label.at(0).value + "=" + series.label.at(1).value);
    }
  }
  EXPECT_THAT(exported, ::testing::UnorderedElementsAre("cache=64MiB", "threads=2",
                                                        "dir=(not UTF-8)", "seeds=a:1,b:2"));
}

}  // namespace
}  // namespace kdb::process
