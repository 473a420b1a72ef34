#include "pkg/env/private_files.h"

#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include "pkg/testing/temporary_directory.h"

namespace kdb {
namespace {

mode_t ModeAfterMakePrivate(const std::string& path, mode_t before) {
  EXPECT_EQ(::chmod(path.c_str(), before), 0);
  EXPECT_EQ(MakePrivate(path), absl::OkStatus());
  return static_cast<mode_t>(std::filesystem::status(path).permissions());
}

TEST(PrivateFiles, TheUmaskOnlyGetsStricter) {
  const mode_t before = ::umask(0002);
  KeepNewFilesPrivate();
  EXPECT_EQ(::umask(0070), 0007u);
  KeepNewFilesPrivate();
  EXPECT_EQ(::umask(before), 0077u);
}

TEST(PrivateFiles, TheGroupOfASharedVolumeKeepsItsRights) {
  const testing::TemporaryDirectory dir;
  EXPECT_EQ(ModeAfterMakePrivate(dir.path(), 0755), 0750u);
  EXPECT_EQ(ModeAfterMakePrivate(dir.path(), 02775), 02770u);
}

TEST(PrivateFiles, LeavesAloneWhatIsMissingSharedOrForeign) {
  const testing::TemporaryDirectory dir;
  EXPECT_EQ(MakePrivate(dir / "missing"), absl::OkStatus());
  EXPECT_EQ(ModeAfterMakePrivate(dir.path(), 01777), 01777u);
  if (::chown(dir.path().c_str(), 4321, 4321) != 0) GTEST_SKIP() << "only root can give files away";
  EXPECT_EQ(ModeAfterMakePrivate(dir.path(), 0755), 0755u);
}

}  // namespace
}  // namespace kdb
