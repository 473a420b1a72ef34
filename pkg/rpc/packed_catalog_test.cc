#include "pkg/rpc/packed_catalog.h"

#include <gtest/gtest.h>

#include "pkg/base/crc64.h"
#include "pkg/base/random.h"

namespace kdb::rpc {
namespace {

// Each group has about 200 bytes, half of which do not compress.
catalog::Catalog CatalogOfGroups(uint64_t groups, uint64_t version) {
  Random random(1);
  catalog::Catalog catalog;
  catalog.set_version(version);
  for (uint64_t gid = 1; gid <= groups; ++gid) {
    catalog::Group& group = *catalog.add_groups();
    group.set_gid(gid);
    for (int i = 0; i < 3; ++i) {
      catalog::Member& member = *group.add_members();
      member.set_uuid(std::to_string(random.Next()) + std::to_string(random.Next()));
      member.set_address("kv-" + std::to_string(gid) + ".example:8088");
    }
  }
  return catalog;
}

class PackedCatalogTest : public ::testing::Test {
 protected:
  // The serialized catalog that comes out, or the error.
  std::string Unpacked(const metapb::WatchReply& reply) {
    const absl::StatusOr<catalog::Catalog> catalog = unpacker_.Unpack(reply);
    return catalog.ok() ? catalog->SerializeAsString() : catalog.status().ToString();
  }

  const SerializedCatalog first_ = SerializedCatalog::Of(CatalogOfGroups(10, 1));
  const SerializedCatalog second_ = SerializedCatalog::Of(CatalogOfGroups(11, 2));
  CatalogUnpacker unpacker_;
};

TEST_F(PackedCatalogTest, AWholeCatalogIsTheBaseOfTheNextDifference) {
  EXPECT_TRUE(unpacker_.Request().packed());
  EXPECT_EQ(unpacker_.Request().base(), 0u);
  EXPECT_EQ(Unpacked(PackCatalog(first_, {})), first_.bytes);
  EXPECT_EQ(unpacker_.Request().base(), first_.checksum);
  EXPECT_EQ(Unpacked(PackCatalog(second_, first_)), second_.bytes);
  EXPECT_EQ(unpacker_.Request().base(), second_.checksum);
  EXPECT_EQ(unpacker_.Request().version(), 0u);
}

TEST_F(PackedCatalogTest, ASmallChangeOfTheLargestCatalogIsSmall) {
  catalog::Catalog catalog = CatalogOfGroups(1024, 1);
  Random random(2);
  for (int i = 0; i < 1000; ++i) {
    std::string& rules = *catalog.add_users()->mutable_rules();
    while (rules.size() < 512) rules += std::to_string(random.Next());
  }
  const SerializedCatalog before = SerializedCatalog::Of(catalog);
  catalog.set_version(200);
  catalog.mutable_groups(500)->set_leader(2);
  catalog.mutable_users()->DeleteSubrange(500, 1);
  const SerializedCatalog after = SerializedCatalog::Of(catalog);
  const metapb::WatchReply difference = PackCatalog(after, before);
  EXPECT_GT(after.bytes.size(), 700'000u);
  EXPECT_LT(difference.ByteSizeLong(), 1000u);
  ASSERT_TRUE(Unpacked(PackCatalog(before, {})) == before.bytes);
  EXPECT_TRUE(Unpacked(difference) == after.bytes);
}

// This release would serialize the unknown field last, so the base must be the bytes that came.
TEST_F(PackedCatalogTest, KeepsUnknownFieldsWhereverTheyAre) {
  const std::string unknown = "\xfa\x7f\x03new";  // field 2047
  const auto with_unknown = [&](const SerializedCatalog& known) {
    return SerializedCatalog{unknown + known.bytes, Crc64(unknown + known.bytes)};
  };
  EXPECT_EQ(Unpacked(PackCatalog(with_unknown(first_), {})), first_.bytes + unknown);
  EXPECT_EQ(Unpacked(PackCatalog(with_unknown(second_), with_unknown(first_))),
            second_.bytes + unknown);
}

TEST_F(PackedCatalogTest, RefusesADifferenceFromOtherContentsOfTheSameVersion) {
  ASSERT_EQ(Unpacked(PackCatalog(first_, {})), first_.bytes);
  EXPECT_EQ(Unpacked(PackCatalog(second_, SerializedCatalog::Of(CatalogOfGroups(9, 1)))),
            "DATA_LOSS: it is a difference from a catalog that this process lacks");
}

TEST_F(PackedCatalogTest, NoDamageGivesAWrongCatalog) {
  const metapb::WatchReply whole = PackCatalog(first_, {});
  const metapb::WatchReply intact = PackCatalog(second_, first_);
  const std::string& frame = intact.packed().frame();
  std::vector<std::string> frames = {frame + "x", frame + frame};
  for (size_t i = 0; i < frame.size(); ++i) {
    frames.push_back(frame.substr(0, i));
    for (int bit = 0; bit < 8; ++bit) {
      char& byte = frames.emplace_back(frame)[i];
      byte = static_cast<char>(byte ^ (1 << bit));
    }
  }
  for (const std::string& damaged : frames) {
    ASSERT_TRUE(unpacker_.Unpack(whole).ok());
    metapb::WatchReply reply = intact;
    reply.mutable_packed()->set_frame(damaged);
    // zstd ignores a few bits.
    const std::string got = Unpacked(reply);
    ASSERT_TRUE(got.starts_with("DATA_LOSS: ") || got == second_.bytes);
  }
}

TEST_F(PackedCatalogTest, RefusesBytesThatAreNoCatalog) {
  EXPECT_EQ(Unpacked(PackCatalog({"\xff", Crc64("\xff")}, {})), "DATA_LOSS: it cannot be parsed");
}

TEST_F(PackedCatalogTest, FallsBackToAWholeCatalogThenToAPlainOne) {
  const auto damaged = [](metapb::WatchReply reply) {
    reply.mutable_packed()->set_checksum(1);
    return reply;
  };
  ASSERT_EQ(Unpacked(PackCatalog(first_, {})), first_.bytes);
  EXPECT_EQ(Unpacked(damaged(PackCatalog(second_, first_))), "DATA_LOSS: its checksum is wrong");
  EXPECT_TRUE(unpacker_.Request().packed());
  EXPECT_EQ(unpacker_.Request().base(), 0u);
  EXPECT_EQ(Unpacked(damaged(PackCatalog(second_, {}))), "DATA_LOSS: its checksum is wrong");
  EXPECT_FALSE(unpacker_.Request().packed());
  metapb::WatchReply plain;
  *plain.mutable_catalog() = CatalogOfGroups(11, 2);
  EXPECT_EQ(Unpacked(plain), second_.bytes);
  EXPECT_TRUE(unpacker_.Request().packed());
}

}  // namespace
}  // namespace kdb::rpc
