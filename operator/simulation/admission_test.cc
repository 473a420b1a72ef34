#include "operator/simulation/admission.h"

#include <gtest/gtest.h>
#include <yaml-cpp/yaml.h>

#include <filesystem>

namespace kdb::simulation {
namespace {

// Reads the fields that the rules about volumes use.
Json StorageIn(const std::filesystem::path& file) {
  const YAML::Node spec = YAML::LoadFile(file)["spec"];
  Json cluster;
  cluster["spec"]["moveMembers"] = spec["moveMembers"].as<bool>(false);
  for (const char* part : {"meta", "shards"}) {
    for (const auto& field : spec[part]["storage"]) {
      cluster["spec"][part]["storage"][field.first.Scalar()] = field.second.Scalar();
    }
  }
  return cluster;
}

// manifests/crd/test.sh gives the same files to a real API server.
TEST(Admission, AgreesWithTheTestDataOfTheCrd) {
  const std::filesystem::path data = "../../manifests/crd/testdata";
  const Json before = StorageIn(data / "accepted/full.yaml");
  int files = 0;
  for (const auto& file : std::filesystem::recursive_directory_iterator(data)) {
    if (!file.path().filename().string().starts_with("update-storage")) continue;
    ++files;
    EXPECT_EQ(CheckStorageChange(before, StorageIn(file)).ok(),
              file.path().parent_path().filename() == "accepted")
        << file;
  }
  EXPECT_GE(files, 2);
}

}  // namespace
}  // namespace kdb::simulation
