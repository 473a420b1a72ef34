#include <gmock/gmock.h>

#include <set>

#include "pkg/ctl/demo/demo.h"
#include "pkg/ctl/moves/move_test_util.h"

namespace kdb::ctl {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;

std::string Text(uint64_t proxies) {
  DemoOptions options;
  options.port = 20000;
  options.proxies = proxies;
  return HowToConnect(options, *DemoLayout(options));
}

TEST(DemoLayout, NamesEveryAddressOfEveryProxy) {
  std::string two = Text(2);
  EXPECT_THAT(two, HasSubstr("\nready: redis-cli -p 20000\n"));
  EXPECT_THAT(two, HasSubstr("proxies: 127.0.0.1:20000 127.0.0.1:20001\n"));
  EXPECT_THAT(two, HasSubstr("KV API (gRPC): 127.0.0.1:20010 127.0.0.1:20011\n"));
  EXPECT_THAT(two, HasSubstr("http://127.0.0.1:20041/metrics"));
}

TEST(DemoLayout, DoesNotRepeatTheOnlyProxy) {
  std::string one = Text(1);
  EXPECT_THAT(one, HasSubstr("KV API (gRPC): 127.0.0.1:20010\n"));
  EXPECT_THAT(one, HasSubstr("--meta 127.0.0.1:20020,127.0.0.1:20021,127.0.0.1:20022 status\n"));
  EXPECT_THAT(one, Not(HasSubstr("proxies:")));
}

TEST(DemoLayout, RefusesWhatDoesNotFit) {
  DemoOptions options;
  options.proxies = 11;
  EXPECT_FALSE(DemoLayout(options).ok());
  options.proxies = 1;
  options.port = 65500;
  EXPECT_FALSE(DemoLayout(options).ok());
  options.port = 65460;
  EXPECT_TRUE(DemoLayout(options).ok());
  EXPECT_FALSE(DemoGroupLayout(options, 2).ok());
  options.port = 20000;
  for (const uint64_t groups : {0, 11}) {
    options.groups = groups;
    EXPECT_THAT(DemoLayout(options).status().ToString(), HasSubstr("--groups"));
  }
}

TEST(DemoLayout, GroupsShareNoPortAndNoDirectory) {
  DemoOptions options;
  options.replicas = options.proxies = 10;
  std::vector<DemoProcess> processes = *DemoLayout(options);
  for (const uint64_t gid : {2, 3}) {
    const std::vector<DemoProcess> group = *DemoGroupLayout(options, gid);
    processes.insert(processes.end(), group.begin(), group.end());
  }
  std::set<std::string> used;
  for (const DemoProcess& p : processes) {
    for (const std::string& name : {p.name, p.address, p.admin, p.kv_api, p.dir}) {
      EXPECT_TRUE(name.empty() || used.insert(name).second) << name;
    }
  }
  EXPECT_TRUE(used.contains("kdb-demo/kv-0"));
  EXPECT_TRUE(used.contains("kdb-demo/kv-3-9"));
}

std::vector<DemoGroup> Chosen(const catalog::Catalog& catalog, uint64_t count, bool has_data) {
  return ChooseDemoGroups(catalog, count, [has_data](uint64_t) { return has_data; });
}

TEST(DemoGroups, RunsTheGroupsOfEarlierRuns) {
  EXPECT_THAT(Chosen({}, 2, false), ElementsAre(DemoGroup{1}, DemoGroup{2}));
  EXPECT_THAT(Chosen(TwoGroups(512).catalog(), 1, true), ElementsAre(DemoGroup{1}, DemoGroup{2}));
}

TEST(DemoGroups, NewGroupsGetUnusedIds) {
  catalog::Catalog catalog = TwoGroups(0).catalog();
  EXPECT_THAT(Chosen(catalog, 2, false), ElementsAre(DemoGroup{1}, DemoGroup{3}));
  catalog.mutable_groups()->DeleteSubrange(0, 1);
  catalog.add_retired(1);
  EXPECT_THAT(Chosen(catalog, 2, true), ElementsAre(DemoGroup{2}, DemoGroup{3}));
  EXPECT_THAT(Chosen(WithSecondLeaving(TwoGroups(512)).catalog(), 2, true),
              ElementsAre(DemoGroup{1}, DemoGroup{2, true}, DemoGroup{3}));
}

TEST(DemoGroups, AnAbandonedGroupIsNotAwaited) {
  catalog::Catalog catalog = TwoGroups(512).catalog();
  catalog.mutable_groups(1)->set_state(catalog::Group::ABANDONED);
  EXPECT_THAT(Chosen(catalog, 1, true), ElementsAre(DemoGroup{1}, DemoGroup{2, true}));
}

}  // namespace
}  // namespace kdb::ctl
