#include "pkg/ctl/report/report.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <google/protobuf/util/json_util.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <functional>
#include <future>
#include <nlohmann/json.hpp>
#include <set>

#include "pkg/base/damage.h"
#include "pkg/base/mutex.h"
#include "pkg/base/random.h"
#include "pkg/base/status.h"
#include "pkg/ctl/member_commands.h"
#include "pkg/ctl/moves/move_format.h"
#include "pkg/ctl/printable.h"
#include "pkg/ctl/report/report_pages.h"

namespace kdb::ctl {
namespace {

constexpr size_t kReportCallsAtOnce = 32;
constexpr char kProblemsFile[] = "problems.txt";

absl::StatusOr<std::string> CatalogWithoutSecrets(catalog::Catalog catalog) {
  catalog.clear_hash_seed();  // with it, a client could choose keys that collide
  for (catalog::User& user : *catalog.mutable_users()) user.clear_rules();  // they have hashes
  google::protobuf::util::JsonPrintOptions options;
  options.add_whitespace = true;
  options.preserve_proto_field_names = true;
  options.always_print_primitive_fields = true;
  std::string text;
  const auto printed = google::protobuf::util::MessageToJsonString(catalog, &text, options);
  if (!printed.ok()) return absl::InternalError(printed.ToString());
  return text;
}

// Plans the calls of one report, and then makes them in parallel, so that dead servers do not add
// up their timeouts.
class ReportCollector {
 public:
  ReportCollector(const ClusterOptions& options, const ReportArgs& args)
      : options_(options), args_(args), meta_(options.ForMeta(), Random(SystemSeed())) {}

  absl::StatusOr<ReportFiles> Collect() {
    for (const std::string& address : args_.admin) PlanAllAddressesOf(address);
    const absl::StatusOr<metapb::QueryReply> reply = meta_.Query(options_.timeout);
    if (reply.ok()) {
      PlanCluster(reply->catalog());
    } else if (absl::IsUnavailable(reply.status()) || absl::IsDeadlineExceeded(reply.status())) {
      Note("catalog", reply.status());
      for (const std::string& seed : options_.meta) {
        if (const auto admin = DefaultAdminAddress(seed)) PlanAllAddressesOf(*admin);
      }
    } else {
      return reply.status();
    }
    MakeCalls();
    MutexLock lock(mu_);
    if (files_.empty()) return WithContext("no server answered", reply.status());
    files_["versions.txt"] = fmt::format("kdbctl {}\n{}", args_.version, fmt::join(versions_, ""));
    files_[kProblemsFile] = fmt::format("{}", fmt::join(problems_, ""));
    return std::move(files_);
  }

 private:
  void PlanCluster(const catalog::Catalog& catalog) {
    calls_.emplace_back([this, &catalog] {
      const StatusPages status = StatusOf(catalog, options_.tls, &meta_);
      Add("status.txt", status.text);
      Add("status.json", status.json);
      Add("catalog.json", CatalogWithoutSecrets(catalog));
    });
    calls_.emplace_back([this] {
      const auto moves = meta_.ListMoves(options_.timeout);
      if (!moves.ok()) return Note("moves.json", moves.status());
      Add("moves.json", MovesJson(*moves).dump(2) + "\n");
    });
    PlanGroup(catalog.meta(), /*may_have_leader=*/true);
    for (const catalog::Group& group : catalog.groups()) {
      PlanGroup(group, group.state() != catalog::Group::REGISTERED &&
                           group.state() != catalog::Group::ABANDONED);
    }
  }

  void PlanGroup(const catalog::Group& group, bool may_have_leader) {
    const std::string name = group.gid() == 0 ? "meta" : fmt::format("group-{}", group.gid());
    if (may_have_leader) {
      calls_.emplace_back([this, gid = group.gid(), name] { ReadMembers(gid, name); });
    }
    for (const catalog::Member& member : group.members()) {
      if (const auto admin = DefaultAdminAddress(member.address())) {
        PlanServer(*admin);
      } else if (args_.admin.empty()) {
        Note(member.address(),
             absl::NotFoundError("its admin port is unknown: give it in --admin"));
      }
    }
  }

  void PlanAllAddressesOf(const std::string& address) {
    const auto addresses = AllAddressesOf(address);
    if (!addresses.ok()) return Note(address, addresses.status());
    for (const std::string& one : *addresses) PlanServer(one);
  }

  void PlanServer(const std::string& admin) {
    if (planned_.insert(admin).second) calls_.emplace_back([this, admin] { ReadServer(admin); });
  }

  void MakeCalls() {
    for (size_t first = 0; first < calls_.size(); first += kReportCallsAtOnce) {
      std::vector<std::future<void>> running;
      for (size_t i = first; i < std::min(calls_.size(), first + kReportCallsAtOnce); ++i) {
        running.push_back(std::async(std::launch::async, calls_[i]));
      }
      for (std::future<void>& call : running) call.get();
    }
  }

  void ReadMembers(uint64_t gid, const std::string& name) {
    memberpb::ListMembersRequest request;
    request.set_gid(gid);
    const std::string file = fmt::format("members/{}.json", name);
    const auto members = meta_.ListMembers(request, options_.timeout);
    if (!members.ok()) return Note(file, members.status());
    Add(file, FormatMembers(*members, Output::kJson));
  }

  void ReadServer(const std::string& admin) {
    const auto metrics = ReadAdminPage(admin, "/metrics", options_.connect);
    if (!metrics.ok()) return Note(admin, metrics.status());
    // Another program's page could hold anything.
    if (metrics->code != 200 || metrics->body.find("\nkdb_") == std::string::npos) {
      return Note(admin, absl::NotFoundError("not the admin port of an ERaftKDB server"));
    }
    std::string folder = "servers/" + admin;
    std::replace(folder.begin(), folder.end(), ':', '_');  // Windows cannot unpack colons
    Add(folder + "/metrics.txt", metrics->body);
    if (const std::string settings = SettingsIn(metrics->body); settings.empty()) {
      Note(admin, absl::NotFoundError("it exports no settings"));
    } else {
      Add(folder + "/settings.yaml", settings);
    }
    const auto ready = ReadAdminPage(admin, "/readyz", options_.connect);
    Add(folder + "/readyz.txt",
        ready.ok() ? absl::StatusOr<std::string>(ready->body) : ready.status());
    MutexLock lock(mu_);
    versions_.insert(fmt::format("{} {}\n", admin, VersionIn(metrics->body)));
  }

  void Add(const std::string& file, const absl::StatusOr<std::string>& content) {
    if (!content.ok()) return Note(file, content.status());
    MutexLock lock(mu_);
    files_[file] = *content;
  }

  void Note(const std::string& subject, const absl::Status& problem) {
    MutexLock lock(mu_);
    problems_.insert(fmt::format("{}: {}\n", subject, std::string(problem.message())));
  }

  const ClusterOptions& options_;
  const ReportArgs& args_;
  rpc::MetaClient meta_;
  std::set<std::string> planned_;  // admin addresses
  std::vector<std::function<void()>> calls_;

  Mutex mu_;
  ReportFiles files_ ABSL_GUARDED_BY(mu_);
  std::set<std::string> versions_ ABSL_GUARDED_BY(mu_);
  std::set<std::string> problems_ ABSL_GUARDED_BY(mu_);
};

absl::Status UseServersOfDemo(ClusterOptions* options, ReportArgs* args) {
  const std::string path = args->demo_dir + "/demo.json";
  std::ifstream file(path);
  options->meta.clear();
  try {
    const nlohmann::json state = nlohmann::json::parse(file);
    for (const nlohmann::json& process : state.at("processes")) {
      if (process.at("kind") == "meta") options->meta.push_back(process.at("address"));
      args->admin.push_back(process.at("admin"));
    }
  } catch (const std::exception& error) {
    return absl::InvalidArgumentError(
        fmt::format("--demo: cannot read {}: {}", path,
                    file.is_open() ? error.what() : "no such file, or no access"));
  }
  if (!options->meta.empty()) return absl::OkStatus();
  return absl::InvalidArgumentError(fmt::format("--demo: {} lists no meta server", path));
}

}  // namespace

absl::StatusOr<ReportFiles> CollectReport(const ClusterOptions& options, const ReportArgs& args) {
  return ReportCollector(options, args).Collect();
}

absl::Status RunReport(ClusterOptions options, ReportArgs args, Terminal& terminal) {
  if (args.path.empty()) {
    return absl::InvalidArgumentError("name a file, or - for standard output");
  }
  if (args.path == "-" && isatty(STDOUT_FILENO) != 0) {
    return absl::InvalidArgumentError(
        "standard output is a terminal: redirect it to a file, and run kubectl exec without -t");
  }
  if (!args.demo_dir.empty()) KDB_RETURN_IF_ERROR(UseServersOfDemo(&options, &args));
  KDB_ASSIGN_OR_RETURN(const ReportFiles files, CollectReport(options, args));
  KDB_RETURN_IF_ERROR(WriteReportArchive(files, args.path));
  const std::string& problems = files.at(kProblemsFile);
  if (!problems.empty()) terminal.PrintError("missing from the report:\n" + problems);
  terminal.PrintError(fmt::format("wrote {} to {}\n", Counted(files.size(), "file"),
                                  args.path == "-" ? "standard output" : args.path));
  return absl::OkStatus();
}

}  // namespace kdb::ctl
