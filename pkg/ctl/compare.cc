#include "pkg/ctl/compare.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <thread>
#include <vector>

#include "pkg/base/random.h"
#include "pkg/base/status.h"
#include "pkg/ctl/comparison.h"
#include "pkg/ctl/rescue_format.h"
#include "pkg/rpc/admin_client.h"
#include "pkg/rpc/meta_client.h"

namespace kdb::ctl {
namespace {

// The check of one group.
class GroupComparer {
 public:
  using Clock = std::chrono::steady_clock;
  static constexpr std::chrono::milliseconds kPollEvery{200};

  GroupComparer(const ClusterOptions& options, rpc::MetaClient& meta, rpc::AdminClient& admin,
                uint64_t gid)
      : options_(options), meta_(meta), admin_(admin), result_{.gid = gid} {}

  // Retries while the group changes its leader. A failure becomes the result's trouble.
  void Begin() {
    const Clock::time_point deadline = Clock::now() + options_.timeout;
    absl::Status status = TryToBegin();
    while (MayPass(status) && Clock::now() < deadline) {
      std::this_thread::sleep_for(kPollEvery);
      status = TryToBegin();
    }
    progress_ = Clock::now();
    waiting_ = status.ok();
    result_.trouble = std::string(status.message());
  }

  // Asks the members, and returns whether it is worth asking again.
  bool Poll() {
    if (!waiting_) return false;
    const uint64_t before = AppliedByLaggards();
    result_.Merge(AskMembers(), after_);
    const Clock::time_point now = Clock::now();
    if (result_.Has(MemberHash::State::kHashing) || AppliedByLaggards() != before) progress_ = now;
    const bool open =
        std::any_of(result_.members.begin(), result_.members.end(),
                    [](const auto& m) { return m.state != MemberHash::State::kEnded; });
    waiting_ = open && now - progress_ < kSilentPatience;
    return waiting_;
  }

  const Comparison& result() const { return result_; }

 private:
  static constexpr std::chrono::milliseconds kCallTimeout{3000};
  static constexpr std::chrono::seconds kSilentPatience{5};

  static bool MayPass(const absl::Status& status) {
    return absl::IsUnavailable(status) || absl::IsFailedPrecondition(status) ||
           absl::IsAborted(status) || absl::IsDeadlineExceeded(status);
  }

  template <typename Message>
  Message Request() const {
    Message request;
    request.set_cluster_id(cluster_id_);
    request.set_gid(result_.gid);
    return request;
  }

  absl::Status TryToBegin() {
    KDB_ASSIGN_OR_RETURN(
        const memberpb::ListMembersReply group,
        meta_.ListMembers(Request<memberpb::ListMembersRequest>(), options_.timeout));
    cluster_id_ = group.cluster_id();
    result_ = Comparison::Of(group);
    const auto leader = std::find_if(result_.members.begin(), result_.members.end(),
                                     [&](const MemberHash& m) { return m.id == group.leader(); });
    if (leader == result_.members.end()) return absl::UnavailableError("the group has no leader");
    const auto started = admin_.StartHashReport(
        leader->address, Request<shardpb::StartHashReportRequest>(), kCallTimeout);
    if (started.ok()) after_ = started->after();
    return started.status();
  }

  rpc::AdminClient::Replies<shardpb::GetHashReportReply> AskMembers() {
    std::vector<std::string> addresses;
    addresses.reserve(result_.members.size());
    for (const MemberHash& member : result_.members) addresses.push_back(member.address);
    return admin_.GetHashReport(addresses, Request<shardpb::GetHashReportRequest>(), kCallTimeout);
  }

  // Returns a sum that changes while members that are behind catch up. Without a known entry there
  // is nothing to catch up with.
  uint64_t AppliedByLaggards() const {
    uint64_t sum = 0;
    for (const MemberHash& member : result_.members) {
      if (result_.index != 0 && member.state == MemberHash::State::kBehind) sum += member.applied;
    }
    return sum;
  }

  const ClusterOptions& options_;
  rpc::MetaClient& meta_;
  rpc::AdminClient& admin_;
  std::string cluster_id_ = options_.cluster_id;
  Comparison result_;
  uint64_t after_ = 0;
  bool waiting_ = false;
  Clock::time_point progress_;
};

absl::StatusOr<std::vector<uint64_t>> GroupsToCompare(const catalog::Catalog& catalog,
                                                      const CompareArgs& args) {
  std::vector<uint64_t> gids = {0};
  for (const catalog::Group& group : catalog.groups()) {
    if (group.state() == catalog::Group::ABANDONED) continue;
    if (group.state() != catalog::Group::REGISTERED) gids.push_back(group.gid());
  }
  if (!args.gid) {
    for (const uint64_t gid : AbandonedGroups(catalog)) {
      fmt::print(stderr, "group {} is abandoned, and is not compared\n", gid);
    }
    return gids;
  }
  KDB_RETURN_IF_ERROR(CheckNotAbandoned(catalog, *args.gid));
  if (std::find(gids.begin(), gids.end(), *args.gid) != gids.end()) return std::vector{*args.gid};
  return absl::NotFoundError(fmt::format("there is no group {}; the groups are {} (0 is meta)",
                                         *args.gid, fmt::join(gids, ", ")));
}

}  // namespace

absl::Status CompareReplicas(const ClusterOptions& options, const CompareArgs& args) {
  const auto began = GroupComparer::Clock::now();
  rpc::MetaClient meta(options.ForMeta(), Random(SystemSeed()));
  rpc::AdminClient admin(options.tls);
  KDB_ASSIGN_OR_RETURN(const metapb::QueryReply reply, meta.Query(options.timeout));
  KDB_ASSIGN_OR_RETURN(const std::vector<uint64_t> gids, GroupsToCompare(reply.catalog(), args));
  std::vector<GroupComparer> groups;
  groups.reserve(gids.size());
  for (const uint64_t gid : gids) groups.emplace_back(options, meta, admin, gid).Begin();
  while (true) {
    bool waiting = false;
    for (GroupComparer& group : groups) waiting |= group.Poll();
    if (!waiting || (args.limit && GroupComparer::Clock::now() - began >= *args.limit)) break;
    std::this_thread::sleep_for(GroupComparer::kPollEvery);
  }
  std::vector<Comparison> results;
  results.reserve(groups.size());
  for (const GroupComparer& group : groups) results.push_back(group.result());
  fmt::print("{}", FormatComparisons(results, options.output));
  return OutcomeOf(results);
}

}  // namespace kdb::ctl
