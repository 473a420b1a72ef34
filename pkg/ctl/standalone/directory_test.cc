#include "pkg/ctl/standalone/directory.h"

#include <gmock/gmock.h>

#include "pkg/testing/disk/memory_file_system.h"

namespace kdb::ctl {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class StandaloneDirTest : public ::testing::Test {
 protected:
  void Put(const std::string& path, const std::string& content = "x") {
    ASSERT_TRUE(CreateDirs(fs_, ParentOf(path)).ok());
    ASSERT_TRUE(WriteFileDurably(fs_, path, content).ok());
  }

  void RunOnce(const std::string& release, bool formed = true) {
    auto dir = StandaloneDir::Claim(fs_, "d", release);
    ASSERT_TRUE(dir.ok()) << dir.status();
    ASSERT_TRUE(dir->Begin(12600).ok());
    for (const char* name : {"/birth", "/LOCK", "/log_created", "/log/1"}) {
      Put(std::string("d/kv") + name);
      Put(std::string("d/meta") + name);
    }
    ASSERT_TRUE(!formed || dir->MarkFormed().ok());
  }

  std::string Refusal(const std::string& dir = "d", const std::string& release = "0.4.0") {
    return StandaloneDir::Claim(fs_, dir, release).status().ToString();
  }

  MemoryFileSystem fs_;
};

TEST_F(StandaloneDirTest, KeepsItsDataAndPortsOverACrash) {
  Put("d/lost+found/1");
  RunOnce("0.4.0");
  fs_.Crash();
  auto dir = StandaloneDir::Claim(fs_, "d", "0.4.0");
  ASSERT_TRUE(dir.ok()) << dir.status();
  EXPECT_TRUE(dir->state().formed);
  EXPECT_EQ(dir->state().internal_port, 12600);
  ASSERT_TRUE(dir->Begin(12601).ok());
  EXPECT_TRUE(*fs_.Exists("d/kv/birth"));
  EXPECT_TRUE(*fs_.Exists("d/lost+found/1"));
  EXPECT_EQ(StandaloneDir::OfRunning(fs_, "d")->internal_port, 12601);
}

TEST_F(StandaloneDirTest, KeepsTheRecordOfMaxmemoryOverACrash) {
  RunOnce("0.9.0");
  const MemoryLimitRecord record{
      .limit = {5 << 20, true}, .earlier = {{6 << 20}, {7 << 20, true}}, .unlimited = {0, 3}};
  ASSERT_TRUE(StandaloneDir::Claim(fs_, "d", "0.9.0")->RecordMemoryLimit(record).ok());
  fs_.Crash();
  EXPECT_EQ(StandaloneDir::Claim(fs_, "d", "0.9.0")->state().memory_limit, record);
}

TEST_F(StandaloneDirTest, BeginsAgainAfterAnUnfinishedFirstStart) {
  RunOnce("0.4.0", /*formed=*/false);
  ASSERT_TRUE(RemoveTree(fs_, "d/kv").ok());
  auto dir = StandaloneDir::Claim(fs_, "d", "0.4.0");
  ASSERT_TRUE(dir.ok() && dir->Begin(12600).ok());
  EXPECT_THAT(*fs_.List("d"), ElementsAre("standalone.json"));
}

TEST_F(StandaloneDirTest, NeverDeletesAFolderThatMayHaveKeys) {
  RunOnce("0.4.0", /*formed=*/false);
  RunOnce("0.4.0", /*formed=*/false);
  auto dir = StandaloneDir::Claim(fs_, "d", "0.4.0");
  ASSERT_TRUE(dir.ok() && dir->Begin(12600).ok());
  EXPECT_EQ(dir->set_aside(), "d/unfinished-2");
  for (const char* path : {"d/unfinished-1/kv/log/1", "d/unfinished-2/meta/log/1"}) {
    EXPECT_TRUE(*fs_.Exists(path)) << path;
  }
  EXPECT_FALSE(*fs_.Exists("d/kv"));
}

TEST_F(StandaloneDirTest, AFailedUpgradeLeavesTheWayBackOpen) {
  RunOnce("0.4.0");
  ASSERT_TRUE(StandaloneDir::Claim(fs_, "d", "0.5.0")->Begin(12600).ok());
  EXPECT_EQ(Refusal("d", "0.4.0"), "OK");
}

TEST_F(StandaloneDirTest, IsInUseWhileAStandaloneOrAServerRuns) {
  RunOnce("0.4.0");
  EXPECT_TRUE(absl::IsUnavailable(StandaloneDir::OfRunning(fs_, "d").status()));
  for (const char* path : {"d/standalone.lock", "d/kv/LOCK"}) {
    const auto lock = fs_.Lock(path);
    EXPECT_THAT(Refusal(), HasSubstr("UNAVAILABLE: d is in use"));
  }
  EXPECT_EQ(Refusal(), "OK");
}

TEST_F(StandaloneDirTest, LeavesOtherDataAlone) {
  const std::pair<std::string, const char*> cases[] = {
      {"member/identity", "a cluster's server"},
      {"debian/kv/identity", "a cluster's server"},
      {"demo/demo.json", "kdbctl demo"},
      {"redis6/appendonly.aof", "with the same settings, run SAVE"},
      {"redis7/appendonlydir/appendonly.aof.manifest", "move appendonlydir away"},
      {"home/meta/thesis", "already has a folder"}};
  for (const auto& [path, words] : cases) {
    Put(path);
    const std::string dir = path.substr(0, path.find('/'));
    EXPECT_THAT(Refusal(dir), HasSubstr(words));
    EXPECT_EQ(fs_.List(dir)->size(), 1u);
  }
}

TEST_F(StandaloneDirTest, FindsTheDumpByItsConfiguredName) {
  Put("d/other.rdb");
  EXPECT_EQ(StandaloneDir::Claim(fs_, "d", "0.8.0")->dump(), "");
  EXPECT_EQ(StandaloneDir::Claim(fs_, "d", "0.8.0", {.dump = "other.rdb"})->dump(), "d/other.rdb");
}

TEST_F(StandaloneDirTest, NamesTheSnapshotsThatItDoesNotImport) {
  for (const char* path : {"d/dump.rdb", "d/dump-2024.rdb", "d/notes.txt"}) Put(path);
  const auto unread = [this] {
    return *StandaloneDir::Claim(fs_, "d", "0.4.0")->UnreadSnapshots();
  };
  EXPECT_THAT(unread(), ::testing::ElementsAre("dump-2024.rdb"));
  RunOnce("0.4.0");
  EXPECT_THAT(unread(), ::testing::UnorderedElementsAre("dump-2024.rdb", "dump.rdb"));
}

TEST_F(StandaloneDirTest, RefusesADumpBesideAnAppendOnlyFileOnlyBeforeItIsFormed) {
  Put("d/dump.rdb");
  RunOnce("0.4.0", /*formed=*/false);
  Put("d/appendonly.aof");
  EXPECT_THAT(Refusal(), HasSubstr("may be newer than dump.rdb"));
  ASSERT_TRUE(fs_.Remove("d/appendonly.aof").ok());
  RunOnce("0.4.0");
  Put("d/appendonly.aof");
  EXPECT_EQ(Refusal(), "OK");
}

TEST_F(StandaloneDirTest, DeletesWhatAnInterruptedImportWroteButNotAFinishedOne) {
  Put("d/dump.rdb");
  RunOnce("0.4.0", /*formed=*/false);
  fs_.Crash();
  ASSERT_TRUE(StandaloneDir::Claim(fs_, "d", "0.4.0")->Begin(12600).ok());
  for (const char* path : {"d/kv", "d/meta", "d/unfinished-1"}) EXPECT_FALSE(*fs_.Exists(path));
  EXPECT_TRUE(*fs_.Exists("d/dump.rdb"));
  RunOnce("0.4.0");
  fs_.Crash();
  ASSERT_TRUE(StandaloneDir::Claim(fs_, "d", "0.4.0")->Begin(12600).ok());
  EXPECT_TRUE(*fs_.Exists("d/kv/log/1"));
}

TEST_F(StandaloneDirTest, SetsOlderFilesAsideBeforeAnImport) {
  RunOnce("0.4.0", /*formed=*/false);
  Put("d/dump.rdb");
  auto dir = StandaloneDir::Claim(fs_, "d", "0.4.0");
  ASSERT_TRUE(dir.ok() && dir->Begin(12600).ok() && dir->AbandonImport().ok());
  EXPECT_TRUE(*fs_.Exists("d/unfinished-1/kv/log/1"));
}

TEST_F(StandaloneDirTest, OpensInNewerReleasesButNotInOlderOnes) {
  RunOnce("0.9.0");
  RunOnce("0.10.2");
  EXPECT_THAT(Refusal("d", "0.9.0"), HasSubstr("run 0.10.2 or newer"));
  EXPECT_EQ(Refusal("d", "0.10.1"), "OK");
  Put("d/standalone.json", R"({"format": 2})");
  EXPECT_THAT(Refusal(), HasSubstr("a newer release"));
}

TEST_F(StandaloneDirTest, ForgetsAPortThatIsTooHigh) {
  Put("d/standalone.json", R"({"release": "", "formed": false, "internal_port": 65558})");
  EXPECT_EQ(StandaloneDir::Claim(fs_, "d", "0.4.0").value().state().internal_port, 0);
}

TEST_F(StandaloneDirTest, OpensInThePreviousReleaseUntilTheUpgradeIsFinalized) {
  RunOnce("0.7.0");
  // The catalog may not show the raise to the floor yet.
  for (const uint32_t version : {shard::kFloor.meta - 1, shard::kFloor.meta}) {
    ASSERT_TRUE(StandaloneDir::Claim(fs_, "d", "0.11.0")->MarkFormed(version).ok());
    EXPECT_EQ(Refusal("d", "0.10.0"), "OK");
    EXPECT_THAT(Refusal("d", "0.9.0"), HasSubstr("run 0.10.0 or newer"));
  }
  ASSERT_TRUE(StandaloneDir::Claim(fs_, "d", "0.11.0")->MarkFormed(shard::kFinalized.meta).ok());
  EXPECT_THAT(Refusal("d", "0.10.0"), HasSubstr("run 0.11.0 or newer"));
}

TEST_F(StandaloneDirTest, NamesDamage) {
  RunOnce("0.4.0");
  ASSERT_TRUE(RemoveTree(fs_, "d/kv/log").ok());
  EXPECT_THAT(Refusal(), HasSubstr("d/kv has lost its data"));
  ASSERT_TRUE(RemoveTree(fs_, "d/meta").ok());
  EXPECT_THAT(Refusal(), HasSubstr("d/meta has lost its data"));
  for (const char* text : {"", "[]", R"({"release": 1})"}) {
    Put("d/standalone.json", text);
    EXPECT_THAT(Refusal(), HasSubstr("standalone.json is damaged"));
  }
  ASSERT_TRUE(fs_.Remove("d/standalone.json").ok());
  Put("d/standalone.lock");
  EXPECT_THAT(Refusal(), HasSubstr("standalone.json is missing: create it with {"));
  EXPECT_TRUE(*fs_.Exists("d/kv/birth"));
}

}  // namespace
}  // namespace kdb::ctl
