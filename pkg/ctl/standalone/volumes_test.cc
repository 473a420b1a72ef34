#include "pkg/ctl/standalone/volumes.h"

#include <gmock/gmock.h>

#include "pkg/testing/disk/memory_file_system.h"

namespace kdb::ctl {
namespace {

using ::testing::ElementsAre;
using ::testing::FieldsAre;
using ::testing::HasSubstr;

class VolumesTest : public ::testing::Test {
 protected:
  void Attach(const std::string& path, bool writable = true) {
    ASSERT_TRUE(CreateDirs(fs_, path).ok());
    mounts_.push_back({.path = path, .writable = writable});
  }

  void Put(const std::string& path) {
    ASSERT_TRUE(CreateDirs(fs_, ParentOf(path)).ok());
    ASSERT_TRUE(WriteFileDurably(fs_, path, "x").ok());
  }

  // Returns the directory, or the refusal.
  std::string Choose(const std::string& dir = "/data") {
    notes_.clear();
    const absl::StatusOr<std::string> chosen = ChooseDataDir(fs_, mounts_, dir, redis_, &notes_);
    return chosen.ok() ? *chosen : chosen.status().ToString();
  }

  MemoryFileSystem fs_;
  RedisFiles redis_;
  std::vector<Mount> mounts_ = {{.path = "/", .given_by_user = false},
                                {.path = "/data", .given_by_user = false}};
  std::vector<std::string> notes_;
};

TEST(ParseMountsTest, TellsTheVolumesOfUsersFromThoseOfOneContainer) {
  const std::string text =
      "1 0 0:1 / / rw,relatime - overlay overlay rw\n"
      "2 1 8:1 /var/lib/docker/volumes/" +
      std::string(64, 'a') +
      "/_data /data rw - ext4 /dev/a rw\n"
      "3 1 8:1 /var/lib/docker/volumes/app_redis/_data /my\\040data rw - ext4 /dev/a rw\n"
      "4 1 8:1 /volumes/" +
      std::string(64, 'a') +
      "/_data/volumes/app/_data /inner rw - ext4 /dev/a rw\n"
      "5 1 8:1 /" +
      std::string(64, 'a') +
      "/_data /own-disk rw - ext4 /dev/a rw\n"
      "6 1 8:1 /home/app/conf /conf ro,relatime - ext4 /dev/a rw\n";
  EXPECT_THAT(
      ParseMounts(text),
      ElementsAre(FieldsAre("/", true, false, false), FieldsAre("/data", true, false, false),
                  FieldsAre("/my data", true, true, false), FieldsAre("/inner", true, true, false),
                  FieldsAre("/own-disk", true, false, false),
                  FieldsAre("/conf", false, true, false)));
}

TEST_F(VolumesTest, WithoutAVolumeTheLogSaysSo) {
  EXPECT_EQ(Choose(), "/data");
  EXPECT_THAT(notes_, ElementsAre(HasSubstr("a new container starts empty")));
}

TEST_F(VolumesTest, TakesTheVolumeOfAnotherImageUnlessItsOwnIsMounted) {
  Attach("/var/lib/redis/data");
  EXPECT_EQ(Choose(), "/var/lib/redis/data");
  Attach("/data");
  EXPECT_EQ(Choose(), "/data");
  EXPECT_THAT(notes_, ElementsAre());
  Put("/var/lib/redis/data/dump.rdb");
  EXPECT_THAT(Choose(), HasSubstr("/var/lib/redis/data has files of Redis"));
}

TEST_F(VolumesTest, RefusesToMissADumpInTheAnonymousVolume) {
  Put("/data/dump.rdb");
  Attach("/var/lib/redis");
  EXPECT_THAT(Choose(), HasSubstr("/data has files of Redis: copy them to /var/lib/redis"));
  EXPECT_THAT(Choose("/var/lib/redis"), HasSubstr("/data has files of Redis"));
  Put("/var/lib/redis/dump.rdb");
  EXPECT_EQ(Choose(), "/var/lib/redis");
  redis_.dump = "app.rdb";
  Put("/data/app.rdb");
  EXPECT_THAT(Choose(), HasSubstr("/data has files of Redis"));
}

TEST_F(VolumesTest, NamesAnAnonymousVolumeThatItCannotRead) {
  Attach("/data");
  Put("/var/lib/redis/dump.rdb");
  fs_.faults().Fail(FsOp::kStat, "/var/lib/redis/", 0, absl::PermissionDeniedError("stat"), 100);
  EXPECT_THAT(Choose(), HasSubstr("/var/lib/redis cannot be read"));
}

TEST_F(VolumesTest, TheUsualDumpMarksAVolumeWhateverNameIsSet) {
  Attach("/redis");
  Put("/redis/dump.rdb");
  redis_.dump = "app.rdb";
  EXPECT_THAT(Choose(), HasSubstr("pass --dir /redis"));
}

TEST_F(VolumesTest, PrefersADiskToATmpfs) {
  mounts_.push_back(ParseMounts("2 1 0:5 / /data rw shared:1 - tmpfs tmpfs rw").at(0));
  EXPECT_EQ(Choose(), "/data");
  Attach("/bitnami/redis/data");
  EXPECT_EQ(Choose(), "/bitnami/redis/data");
}

TEST_F(VolumesTest, FollowsTheDataInAVolumeAboveSeveralPaths) {
  Attach("/bitnami");
  EXPECT_EQ(Choose(), "/bitnami/redis/data");
  Put("/bitnami/valkey/data/appendonlydir");
  EXPECT_EQ(Choose(), "/bitnami/valkey/data");
}

TEST_F(VolumesTest, StaysWithItsDataWhenAVolumeIsAdded) {
  Attach("/bitnami/redis/data");
  Put("/bitnami/redis/data/standalone.json");
  Attach("/data");
  EXPECT_EQ(Choose(), "/bitnami/redis/data");
}

TEST_F(VolumesTest, StaysInAnAnonymousVolumeUntilItsDataIsCopied) {
  Put("/data/standalone.json");
  Attach("/bitnami/redis/data");
  EXPECT_EQ(Choose(), "/data");
  EXPECT_THAT(notes_,
              ElementsAre(HasSubstr("copy its files to the volume at /bitnami/redis/data")));
  Put("/bitnami/redis/data/standalone.json");
  EXPECT_EQ(Choose(), "/bitnami/redis/data");
}

TEST_F(VolumesTest, RefusesADirectoryBesideTheVolume) {
  Attach("/data");
  EXPECT_THAT(Choose("/var/lib/redis"), HasSubstr("pass --dir /data;"));
  EXPECT_THAT(Choose("/database"), HasSubstr("pass --dir /data;"));
  EXPECT_EQ(Choose("/data/redis"), "/data/redis");
}

TEST_F(VolumesTest, RefusesToMissAVolumeAtAnUnknownPath) {
  Attach("/redis");
  Put("/redis/lost+found/1");
  Put("/redis/.gitkeep");
  EXPECT_THAT(Choose(), HasSubstr("pass --dir /redis;"));
  Put("/redis/dump.rdb");
  EXPECT_THAT(Choose(), HasSubstr("pass --dir /redis;"));
  EXPECT_EQ(Choose("/redis"), "/redis");
}

TEST_F(VolumesTest, RefusesToMissAVolumeThatItCannotRead) {
  Attach("/redis-data");
  fs_.faults().Fail(FsOp::kList, "/redis-data", 0, absl::PermissionDeniedError("of user 999"));
  Put("/redis-data/unseen");
  EXPECT_THAT(Choose(), HasSubstr("pass --dir /redis-data;"));
}

TEST_F(VolumesTest, RefusesToStartEmptyBesideItsData) {
  Attach("/data");
  Put("/data/standalone.json");
  EXPECT_THAT(Choose("/data/redis"), HasSubstr("/data has data"));
  Put("/data/redis/standalone.json");
  EXPECT_EQ(Choose("/data/redis"), "/data/redis");
}

TEST_F(VolumesTest, IgnoresVolumesWithOtherPurposes) {
  for (const char* path : {"/tmp", "/run/secrets", "/redis.conf", "/builds", "/certs"})
    Attach(path);
  Put("/certs/tls.key");
  Attach("/seed-data", /*writable=*/false);
  EXPECT_EQ(Choose(), "/data");
}

}  // namespace
}  // namespace kdb::ctl
