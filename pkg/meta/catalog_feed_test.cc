#include "pkg/meta/catalog_feed.h"

#include <gtest/gtest.h>

namespace kdb::meta {
namespace {

catalog::Catalog FedCatalog(uint64_t version, std::string rules = "on") {
  catalog::Catalog catalog;
  catalog.set_version(version);
  catalog.add_users()->set_rules(std::move(rules));
  return catalog;
}

// Both ends of one watcher's stream.
class FedWatcher {
 public:
  // Fails the test unless `latest` arrives.
  CatalogFeed::Reply Get(CatalogFeed& feed, const catalog::Catalog& latest) {
    CatalogFeed::Reply reply = feed.Next(latest, stream_);
    const absl::StatusOr<catalog::Catalog> got = unpacker_.Unpack(*reply);
    EXPECT_TRUE(got.ok() && got->SerializeAsString() == latest.SerializeAsString()) << got.status();
    EXPECT_EQ(stream_.version(), latest.version());
    return reply;
  }
  bool GetsDifference(CatalogFeed& feed, const catalog::Catalog& latest) {
    return Get(feed, latest)->packed().base() != 0;
  }
  void Reconnect() { stream_ = unpacker_.Request(); }

 private:
  rpc::CatalogUnpacker unpacker_;
  metapb::WatchRequest stream_ = unpacker_.Request();
};

class CatalogFeedTest : public ::testing::Test {
 protected:
  double Counted(const std::string& name, const std::string& form) {
    return metrics_.AddCounter(name, "", {{"form", form}}).Value();
  }

  obs::Registry metrics_;
  CatalogFeed feed_{metrics_};
  FedWatcher one_, other_;
};

TEST_F(CatalogFeedTest, WatchersShareEachReply) {
  const CatalogFeed::Reply whole = one_.Get(feed_, FedCatalog(1));
  EXPECT_EQ(other_.Get(feed_, FedCatalog(1)), whole);
  const CatalogFeed::Reply difference = one_.Get(feed_, FedCatalog(2));
  EXPECT_EQ(other_.Get(feed_, FedCatalog(2)), difference);
  one_.Get(feed_, FedCatalog(3));
  EXPECT_EQ(Counted("kdb_meta_catalogs_sent_total", "whole"), 2);
  EXPECT_EQ(Counted("kdb_meta_catalogs_sent_total", "difference"), 3);
  EXPECT_EQ(Counted("kdb_meta_catalog_sent_bytes_total", "whole"), 2 * whole->ByteSizeLong());
}

TEST_F(CatalogFeedTest, AWatcherThatDoesNotAskGetsPlainCatalogs) {
  metapb::WatchRequest plain;
  for (uint64_t version : {1, 2}) {
    const CatalogFeed::Reply reply = feed_.Next(FedCatalog(version), plain);
    EXPECT_FALSE(reply->has_packed());
    EXPECT_EQ(reply->catalog().SerializeAsString(), FedCatalog(version).SerializeAsString());
    EXPECT_EQ(plain.version(), version);
  }
  EXPECT_EQ(Counted("kdb_meta_catalogs_sent_total", "plain"), 2);
}

TEST_F(CatalogFeedTest, ACallWithAnOlderCatalogGetsTheNewest) {
  one_.Get(feed_, FedCatalog(2));
  metapb::WatchRequest late;
  EXPECT_EQ(feed_.Next(FedCatalog(1), late)->catalog().version(), 2u);
  EXPECT_EQ(late.version(), 2u);
}

TEST_F(CatalogFeedTest, AWatcherTooManyVersionsBehindGetsTheWholeCatalog) {
  FedWatcher slowest;
  slowest.Get(feed_, FedCatalog(1));
  other_.Get(feed_, FedCatalog(2));
  const uint64_t last = CatalogFeed::kMaxKept + 1;
  for (uint64_t version = 3; version <= last; ++version) one_.Get(feed_, FedCatalog(version));
  EXPECT_TRUE(other_.GetsDifference(feed_, FedCatalog(last)));
  EXPECT_FALSE(slowest.GetsDifference(feed_, FedCatalog(last)));
  EXPECT_TRUE(slowest.GetsDifference(feed_, FedCatalog(last + 1)));
}

TEST_F(CatalogFeedTest, KeepsFewerCatalogsIfTheyAreLarge) {
  const std::string third(CatalogFeed::kMaxKeptBytes / 3, 'x');
  other_.Get(feed_, FedCatalog(1, third));
  one_.Get(feed_, FedCatalog(2, third));
  EXPECT_TRUE(one_.GetsDifference(feed_, FedCatalog(3, third)));
  EXPECT_FALSE(other_.GetsDifference(feed_, FedCatalog(3, third)));
  EXPECT_FALSE(one_.GetsDifference(feed_, FedCatalog(4, third + third + third + third)));
}

TEST_F(CatalogFeedTest, AnotherServerSendsADifferenceIfItHasTheBase) {
  CatalogFeed second(metrics_), restarted(metrics_), ahead(metrics_);
  one_.Get(feed_, FedCatalog(1));
  other_.Get(second, FedCatalog(1));
  one_.Reconnect();
  EXPECT_TRUE(one_.GetsDifference(second, FedCatalog(1)));
  EXPECT_TRUE(one_.GetsDifference(second, FedCatalog(2)));
  one_.Reconnect();
  EXPECT_TRUE(one_.GetsDifference(restarted, FedCatalog(2)));  // its newest is the base
  one_.Reconnect();
  EXPECT_FALSE(one_.GetsDifference(ahead, FedCatalog(3)));
  EXPECT_TRUE(one_.GetsDifference(ahead, FedCatalog(4)));
}

TEST_F(CatalogFeedTest, TheSameVersionWithOtherContentsIsNoBase) {
  CatalogFeed founded_again(metrics_);
  one_.Get(feed_, FedCatalog(1, "on"));
  other_.Get(founded_again, FedCatalog(1, "off"));
  one_.Reconnect();
  EXPECT_FALSE(one_.GetsDifference(founded_again, FedCatalog(1, "off")));
  EXPECT_TRUE(one_.GetsDifference(founded_again, FedCatalog(2, "off")));
}

}  // namespace
}  // namespace kdb::meta
