// What many clusters cost the operator.
#include <gtest/gtest.h>
#include <unistd.h>

#include <chrono>
#include <fstream>

#include "absl/base/config.h"
#include "operator/controller/fixture_test.h"

namespace kdb::controller {
namespace {

constexpr int kClusters = 50;

struct Footprint {
  uint64_t resident = 0;
  uint64_t allocated = 0;  // without the program's code, of which every earlier test loads more
};

Footprint MeasureFootprint() {
  uint64_t all = 0, resident = 0, of_files = 0;
  std::ifstream("/proc/self/statm") >> all >> resident >> of_files;
  const uint64_t page = sysconf(_SC_PAGESIZE);
  return {resident * page, (resident - of_files) * page};
}

class FootprintTest : public ReconcilerFixture {
 protected:
  // Of every cluster. Returns how long each took, on average.
  std::chrono::microseconds PassAll() {
    api_.Sync(store_);
    const auto start = std::chrono::steady_clock::now();
    for (int i = 0; i < kClusters; ++i) reconciler_->Run({"shop", fmt::format("c{}", i)});
    return std::chrono::duration_cast<std::chrono::microseconds>(std::chrono::steady_clock::now() -
                                                                 start) /
           kClusters;
  }

  void ExpectNoWriteAndAtMost(const std::string& spec, [[maybe_unused]] uint64_t most_memory) {
    api_.tracks_fields = false;
    for (int i = 0; i < kClusters; ++i) CreateCluster(spec, fmt::format("c{}", i));
    for (int i = 0; i < 6; ++i) {
      PassAll();
      RunPods();
    }
    const int writes = api_.writes;
    const auto pass = PassAll();
    EXPECT_EQ(api_.writes, writes);
    // The objects count twice, for the API server is in this process, too.
    const Footprint footprint = MeasureFootprint();
    const uint64_t resident = footprint.resident;
    RecordProperty("pass_microseconds", std::to_string(pass.count()));
    RecordProperty("resident_bytes", std::to_string(resident));
    fmt::print("{} clusters: {} MiB, {} us for an unchanged one\n", kClusters, resident >> 20,
               pass.count());
#if !defined(ABSL_HAVE_ADDRESS_SANITIZER) && !defined(ABSL_HAVE_THREAD_SANITIZER)
    EXPECT_LT(footprint.allocated, most_memory);
#endif
  }
};

TEST_F(FootprintTest, FiftyUnchangedClustersCostNoWriteAndLittleMemory) {
  ExpectNoWriteAndAtMost("{}", 50 << 20);
}

// OpenSSL, the Secrets and the pods' volumes add to it. RpcDatabaseTest measures connections.
TEST_F(FootprintTest, SoDoFiftyWithTls) {
  ExpectNoWriteAndAtMost(R"({"image": "eraftkdb/eraftkdb:latest"})", 64 << 20);
}

}  // namespace
}  // namespace kdb::controller
