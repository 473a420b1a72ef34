#include "pkg/ctl/report/report.h"

#include <archive.h>
#include <archive_entry.h>
#include <gmock/gmock.h>
#include <grpcpp/grpcpp.h>

#include <fstream>

#include "pkg/ctl/moves/move_test_util.h"
#include "pkg/ctl/report/report_pages.h"
#include "pkg/obs/admin_http.h"
#include "pkg/rpc/channel.h"
#include "pkg/testing/temporary_directory.h"

namespace kdb::ctl {
namespace {

constexpr uint64_t kSecretSeed = 987654321987;

// A meta server that is the only member of its cluster, and cannot list moves.
class ReportedMeta final : public metapb::Meta::Service {
 public:
  ReportedMeta() {
    grpc::ServerBuilder builder;
    builder.RegisterService(this);
    int port = 0;
    server_ = *rpc::StartServer(builder, "127.0.0.1:0", &port);
    address_ = "127.0.0.1:" + std::to_string(port);
  }
  const std::string& address() const { return address_; }
  void GoDown() { down_ = true; }

 private:
  grpc::Status Query(grpc::ServerContext*, const metapb::QueryRequest*,
                     metapb::QueryReply* reply) override {
    if (down_) return {grpc::StatusCode::UNAVAILABLE, "down"};
    catalog::Catalog& catalog = *reply->mutable_catalog();
    catalog.set_cluster_id("the-cluster");
    catalog.mutable_meta()->add_members()->set_address(address_);
    catalog.add_hash_seed(kSecretSeed);
    catalog.add_users()->set_rules("secret");
    return grpc::Status::OK;
  }
  grpc::Status ListMembers(grpc::ServerContext*, const memberpb::ListMembersRequest*,
                           memberpb::ListMembersReply* reply) override {
    reply->set_term(7);
    return grpc::Status::OK;
  }

  std::atomic<bool> down_ = false;
  std::string address_;
  std::unique_ptr<grpc::Server> server_;
};

ReportFiles Unpack(const std::string& path) {
  const std::unique_ptr<archive, decltype(&archive_read_free)> in(archive_read_new(),
                                                                  archive_read_free);
  archive_read_support_filter_gzip(in.get());
  archive_read_support_format_tar(in.get());
  EXPECT_EQ(archive_read_open_filename(in.get(), path.c_str(), 4096), ARCHIVE_OK);
  EXPECT_EQ(archive_filter_code(in.get(), 0), ARCHIVE_FILTER_GZIP);
  ReportFiles files;
  for (archive_entry* entry = nullptr; archive_read_next_header(in.get(), &entry) == ARCHIVE_OK;) {
    std::string& content = files[archive_entry_pathname(entry)];
    content.resize(archive_entry_size(entry));
    EXPECT_EQ(archive_read_data(in.get(), content.data(), content.size()), std::ssize(content));
  }
  return files;
}

class ReportTest : public ::testing::Test {
 protected:
  ReportTest() {
    registry_.AddGauge("kdb_build_info", "", {{"version", "1.2.3"}}).Set(1);
    registry_.AddGauge("kdb_setting_info", "", {{"setting", "dir"}, {"value", "/a \"}b"}}).Set(1);
    http_ = *obs::AdminHttp::Start("127.0.0.1:0", registry_,
                                   {.live = absl::OkStatus,
                                    .ready = [] { return absl::UnavailableError("no leader"); },
                                    .started = absl::OkStatus});
    options_.meta = {meta_.address()};
    options_.timeout = options_.connect = std::chrono::minutes(1);
  }
  std::string Admin() const { return fmt::format("127.0.0.1:{}", http_->port()); }
  std::string FileOfServer(const char* name) const {
    return fmt::format("servers/127.0.0.1_{}/{}", http_->port(), name);
  }

  const kdb::testing::TemporaryDirectory dir_;
  ReportedMeta meta_;
  obs::Registry registry_;
  std::unique_ptr<obs::AdminHttp> http_;
  ClusterOptions options_;
  FakeTerminal terminal_;
};

TEST_F(ReportTest, HasTheClusterAndEachServerButNotTheHashSeed) {
  const auto files = CollectReport(options_, {.admin = {Admin(), Admin()}, .version = "9.9"});
  ASSERT_TRUE(files.ok()) << files.status();
  EXPECT_THAT(files->at("status.txt"), ::testing::HasSubstr(meta_.address()));
  EXPECT_THAT(files->at("catalog.json"), ::testing::HasSubstr("the-cluster"));
  EXPECT_THAT(files->at("members/meta.json"), ::testing::HasSubstr("\"term\": 7"));
  EXPECT_THAT(files->at(FileOfServer("metrics.txt")), ::testing::HasSubstr("process_open_fds"));
  EXPECT_EQ(files->at(FileOfServer("settings.yaml")), "dir: \"/a \\\"}b\"\n");
  EXPECT_EQ(files->at(FileOfServer("readyz.txt")), "no leader\n");
  EXPECT_EQ(files->at("versions.txt"), "kdbctl 9.9\n" + Admin() + " 1.2.3\n");
  for (const auto& [name, content] : *files) {
    EXPECT_EQ(content.find(std::to_string(kSecretSeed)), content.npos) << name;
    EXPECT_EQ(content.find("c2VjcmV0"), content.npos) << name;  // the user's rules in base64
  }
}

TEST_F(ReportTest, NotesFailedCallsAndServersThatDoNotAnswer) {
  const std::string stopped = Admin();
  http_.reset();
  const auto files = CollectReport(options_, {.admin = {stopped}});
  ASSERT_TRUE(files.ok()) << files.status();
  EXPECT_THAT(files->at("problems.txt"), ::testing::HasSubstr(stopped + ": "));
  EXPECT_THAT(files->at("problems.txt"), ::testing::HasSubstr("moves.json: "));
}

TEST_F(ReportTest, NotesAMemberWhoseAdminPortIsUnknown) {
  const auto files = CollectReport(options_, {});
  ASSERT_TRUE(files.ok()) << files.status();
  EXPECT_THAT(files->at("problems.txt"),
              ::testing::HasSubstr(meta_.address() + ": its admin port is unknown"));
}

TEST_F(ReportTest, GoesOnWithoutMetaAndFailsOnlyIfNoServerAnswers) {
  meta_.GoDown();
  options_.timeout = std::chrono::milliseconds(1);
  const auto files = CollectReport(options_, {.admin = {Admin()}});
  ASSERT_TRUE(files.ok()) << files.status();
  EXPECT_TRUE(files->contains(FileOfServer("metrics.txt")));
  EXPECT_THAT(files->at("problems.txt"), ::testing::StartsWith("catalog: "));
  EXPECT_THAT(std::string(CollectReport(options_, {}).status().message()),
              ::testing::StartsWith("no server answered"));
}

TEST_F(ReportTest, WritesAnArchiveOfADemo) {
  std::ofstream(dir_ / "demo.json")
      << fmt::format(R"({{"processes": [{{"kind": "meta", "address": "{}", "admin": "{}"}}]}})",
                     meta_.address(), Admin());
  options_.meta.clear();
  const absl::Status status =
      RunReport(options_, {.path = dir_ / "r.tar.gz", .demo_dir = dir_ / "."}, terminal_);
  ASSERT_TRUE(status.ok()) << status;
  EXPECT_EQ(Unpack(dir_ / "r.tar.gz").at("kdb-report/" + FileOfServer("readyz.txt")),
            "no leader\n");
  EXPECT_EQ(terminal_.out, "");
  EXPECT_THAT(terminal_.err, ::testing::StartsWith("missing from the report:\nmoves.json: "));
}

TEST_F(ReportTest, RefusesADirectoryWithoutADemo) {
  EXPECT_TRUE(absl::IsInvalidArgument(
      RunReport(options_, {.path = dir_ / "r.tar.gz", .demo_dir = dir_ / "."}, terminal_)));
}

TEST_F(ReportTest, SaysWhyTheArchiveCannotBeWritten) {
  const std::string path = dir_ / "missing/r.tar.gz";
  EXPECT_EQ(WriteReportArchive({{"a", "b"}}, path).message(),
            "cannot write " + path + ": No such file or directory");
  EXPECT_EQ(WriteReportArchive({{"a", "b"}}, "/dev/full").message(),
            "cannot write /dev/full: No space left on device");
}

TEST(ReportPagesTest, KnowsTheAdminPortOnlyOfPodsAndOfDefaultPorts) {
  EXPECT_EQ(DefaultAdminAddress("10.0.0.1:8080"), "10.0.0.1:9080");
  EXPECT_EQ(DefaultAdminAddress("[fd00::1]:8088"), "[fd00::1]:9088");
  EXPECT_EQ(DefaultAdminAddress("my-shard-1-0.my-shard-1.a.svc:8088"),
            "my-shard-1-0.my-shard-1.a.svc:9080");
  EXPECT_EQ(DefaultAdminAddress("10.0.0.1:7000"), std::nullopt);
}

}  // namespace
}  // namespace kdb::ctl
