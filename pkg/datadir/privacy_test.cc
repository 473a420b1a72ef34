#include "pkg/datadir/privacy.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "pkg/testing/temporary_directory.h"

namespace kdb::datadir {
namespace {

class PrivacyTest : public ::testing::Test {
 protected:
  using Perms = std::filesystem::perms;

  PrivacyTest() {
    std::ofstream(dir_ / "catalog") << "hashes";
    std::filesystem::permissions(dir_ / "catalog", static_cast<Perms>(0644));
    for (const char* name : {".", "log", "state", "lost+found"}) AddOpenFolder(name);
  }
  void AddOpenFolder(const std::string& name) {
    std::filesystem::create_directory(dir_ / name);
    std::filesystem::permissions(dir_ / name, static_cast<Perms>(0755));
  }
  bool IsOpen(const std::string& name) const {
    return (std::filesystem::status(dir_ / name).permissions() & Perms::others_all) != Perms::none;
  }

  const testing::TemporaryDirectory dir_;
};

TEST_F(PrivacyTest, ClosesTheDirectoryAndItsParts) {
  EXPECT_EQ(CloseToOtherUsers(dir_.path()), absl::OkStatus());
  for (const char* name : {".", "log", "state", "catalog"}) EXPECT_FALSE(IsOpen(name)) << name;
  EXPECT_EQ(CloseToOtherUsers(dir_ / "new"), absl::OkStatus());
}

TEST_F(PrivacyTest, ClosesOnlyThePartsOfADirectoryWithOtherUses) {
  AddOpenFolder("www");
  EXPECT_EQ(CloseToOtherUsers(dir_.path()), absl::OkStatus());
  for (const char* name : {"log", "state", "catalog"}) EXPECT_FALSE(IsOpen(name)) << name;
  for (const char* name : {".", "www"}) EXPECT_TRUE(IsOpen(name)) << name;
}

TEST_F(PrivacyTest, GoesOnAfterAnError) {
  std::filesystem::create_symlink("copies", dir_ / "copies");
  EXPECT_FALSE(CloseToOtherUsers(dir_.path()).ok());
  EXPECT_FALSE(IsOpen("state"));
}

}  // namespace
}  // namespace kdb::datadir
