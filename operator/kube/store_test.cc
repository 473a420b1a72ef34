#include "operator/kube/store.h"

#include <gtest/gtest.h>

namespace kdb::kube {
namespace {

Json Pod(const std::string& ns, const std::string& name, const std::string& version) {
  return {{"metadata",
           {{"name", name},
            {"namespace", ns},
            {"resourceVersion", version},
            {"managedFields", {1, 2}},
            {"labels", {{"app.kubernetes.io/instance", "my"}}}}}};
}

TEST(StoreTest, SaysWhatANewListChanges) {
  Store store;
  EXPECT_EQ(store.Replace(kPod, "", {Pod("a", "x", "1"), Pod("b", "x", "1")}).size(), 2u);
  EXPECT_EQ(store.Replace(kPod, "", {Pod("a", "x", "1"), Pod("b", "x", "2")}).size(), 1u);
  // One that is gone, too; other namespaces are another list's.
  EXPECT_EQ(store.Replace(kPod, "a", Json::array()).size(), 1u);
  EXPECT_EQ(store.All(kPod).size(), 1u);
  EXPECT_EQ(store.Of(kPod, "b", "my").size(), 1u);
  EXPECT_EQ(store.Of(kPod, "a", "my").size(), 0u);
}

TEST(StoreTest, FollowsAnObjectToAnotherCluster) {
  Store store;
  Json pod = Pod("a", "x", "1");
  store.Put(kPod, pod);
  pod["metadata"]["labels"]["app.kubernetes.io/instance"] = "other";
  store.Put(kPod, pod);
  EXPECT_EQ(store.Of(kPod, "a", "my").size(), 0u);
  EXPECT_EQ(store.Of(kPod, "a", "other").size(), 1u);
  store.Remove(kPod, pod);
  EXPECT_EQ(store.Of(kPod, "a", "other").size(), 0u);
}

TEST(StoreTest, KeepsNoSecretsAndNoManagedFields) {
  Store store;
  Json secret = Pod("a", "x", "1");
  secret["data"] = {{"password", "eA=="}};
  store.Put(kSecret, secret);
  const Object kept = store.Get(kSecret, "a", "x");
  ASSERT_NE(kept, nullptr);
  EXPECT_FALSE(kept->contains("data"));
  EXPECT_FALSE((*kept)["metadata"].contains("managedFields"));
}

}  // namespace
}  // namespace kdb::kube
