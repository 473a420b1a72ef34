#include "pkg/net/search_list.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kdb::net {
namespace {

using ::testing::ElementsAre;

TEST(SearchListTest, DotsDecideWhetherTheHostItselfComesFirst) {
  const SearchList list = SearchList::Parse(
      "domain old\nsearch a.test\tb.test. . # c\noptions rotate ndots:2\n", "h.x");
  EXPECT_THAT(list.FullNames("kv.db"), ElementsAre("kv.db.a.test", "kv.db.b.test", "kv.db"));
  EXPECT_THAT(list.FullNames("k.v.db"), ElementsAre("k.v.db", "k.v.db.a.test", "k.v.db.b.test"));
  EXPECT_THAT(list.FullNames("kv."), ElementsAre("kv"));
}

TEST(SearchListTest, TheOwnDomainIsTheDefault) {
  EXPECT_THAT(SearchList::Parse("", "h.test").FullNames("kv"), ElementsAre("kv.test", "kv"));
  EXPECT_THAT(SearchList::Parse("search\noptions ndots:x", "h").FullNames("kv"), ElementsAre("kv"));
}

TEST(SearchListTest, AServiceOfKubernetesIsOnlyInTheClustersDomain) {
  const SearchList pod =
      SearchList::Parse("search shop.svc.k.test svc.k.test k.test corp.test\noptions ndots:5", "h");
  EXPECT_THAT(pod.FullNames("my-meta.shop.svc"), ElementsAre("my-meta.shop.svc.k.test"));
  EXPECT_THAT(pod.FullNames("my-meta.shop.svc.k.test"), ElementsAre("my-meta.shop.svc.k.test"));
  EXPECT_EQ(pod.FullNames("my-meta").size(), 5u);
  EXPECT_EQ(SearchList::Parse("search corp.test", "h").FullNames("meta.svc").size(), 2u);
}

}  // namespace
}  // namespace kdb::net
