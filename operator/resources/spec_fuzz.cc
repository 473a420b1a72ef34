// Fuzzes the texts in Kubernetes objects; the API server checks the types of their fields. Each
// parser gets the whole input: as a quantity, as a field of a KDBCluster, as a pod's name, and as
// a pod's metrics.
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "operator/api/cluster.h"
#include "operator/api/rescue.h"
#include "operator/resources/metrics_text.h"
#include "operator/resources/names.h"
#include "operator/resources/quantity.h"
#include "pkg/base/check.h"
#include "pkg/testing/fuzz/input.h"

namespace kdb::resources {
namespace {

void FuzzQuantity(const std::string& input) {
  const std::optional<uint64_t> bytes = ParseQuantity(input);
  KDB_CHECK(BytesOf(kube::Json(input)) == bytes);
  if (bytes) KDB_CHECK(BytesOf(kube::Json(*bytes)) == bytes, "{} changes as a number", *bytes);
}

kube::Json SmallCluster() {
  return kube::Json::parse(R"({
    "metadata": {"name": "db", "namespace": "ns"},
    "spec": {"image": "kdb", "backup": {"store": {"url": "s3://bucket"}}}})");
}

void FuzzFields(const std::string& input) {
  for (const char* field : {"/spec/replacementDelay", "/spec/tls/clientOverlap",
                            "/spec/backup/maxAge", "/spec/rescue/acceptDataLoss"}) {
    kube::Json object = SmallCluster();
    object[kube::Json::json_pointer(field)] = input;
    const absl::StatusOr<api::Cluster> cluster = api::ParseCluster(object);
    if (!testing::Accepted(cluster)) continue;
    KDB_CHECK(cluster->backup && cluster->backup->max_age.count() >= 0);
    KDB_CHECK(!cluster->rescue.accept_empty, "consent to empty slots needs its own field");
  }
}

void FuzzPodName(const std::string& input) {
  static const api::Cluster kCluster = api::ParseCluster(SmallCluster()).value();
  int groups = 0;
  for (const uint64_t gid : {0, 1, 11}) {
    const std::optional<int> ordinal = OrdinalOf(kCluster, gid, input);
    if (!ordinal) continue;
    ++groups;
    KDB_CHECK(input.starts_with(PodName(kCluster, gid, *ordinal)));
  }
  KDB_CHECK(groups <= 1, "{} is in two groups", input);
}

void FuzzMetrics(const std::string& input) {
  constexpr double kLimit = 1e11;
  for (const char* series : {"lag", "phase{phase=\"loading\"}"}) {
    const std::optional<double> sample = SampleOf(input, series, kLimit);
    KDB_CHECK(!sample || (*sample >= 0 && *sample < kLimit));
    KDB_CHECK(SampleOf("lag_bytes 1\n" + input + "\nphase 2", series, kLimit) == sample,
              "other series changed the sample");
  }
}

}  // namespace
}  // namespace kdb::resources

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string input(reinterpret_cast<const char*>(data), size);
  kdb::resources::FuzzQuantity(input);
  kdb::resources::FuzzFields(input);
  kdb::resources::FuzzPodName(input);
  kdb::resources::FuzzMetrics(input);
  return 0;
}
