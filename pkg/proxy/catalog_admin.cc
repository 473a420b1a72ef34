#include "pkg/proxy/catalog_admin.h"

#include <fmt/format.h>

#include <set>
#include <utility>

#include "pkg/base/mutex.h"
#include "pkg/proxy/auth/confirmer.h"
#include "pkg/rpc/generation.h"
#include "pkg/rpc/leave_group.h"

namespace kdb::proxy {
namespace {

using std::chrono::milliseconds;

constexpr auto kChangeTimeout = milliseconds(60000);
constexpr auto kUsersTimeout = milliseconds(5000);
constexpr size_t kMaxWaiting = 64;  // calls; more are refused
constexpr auto kMovePoll = milliseconds(100);

// OK: `gid` owns all of `slots`. DEADLINE_EXCEEDED: the others are on their way. Else ABORTED.
absl::Status StateOfMove(const catalog::Catalog& catalog, uint64_t gid,
                         const std::vector<uint32_t>& slots) {
  std::set<uint32_t> left(slots.begin(), slots.end());
  for (const catalog::SlotRange& range : catalog.slots()) {
    if (range.gid() == gid)
      left.erase(left.lower_bound(range.first()), left.upper_bound(range.last()));
  }
  const size_t missing = left.size();
  if (missing == 0) return absl::OkStatus();
  for (const catalog::Move& move : catalog.moves()) {
    if (move.to() != gid) continue;
    for (uint32_t slot : move.slots()) left.erase(slot);
  }
  if (!left.empty()) {
    return absl::AbortedError(
        fmt::format("the slot migration was cancelled: shard group {} has {} of the {} slots", gid,
                    slots.size() - missing, slots.size()));
  }
  return absl::DeadlineExceededError(
      fmt::format("the slot migration is still running: {} of {} slots are left; repeat the "
                  "command to wait for them",
                  missing, slots.size()));
}

class MetaCatalogAdmin final : public CatalogAdmin {
 public:
  MetaCatalogAdmin(rpc::MetaClientOptions meta, Random random, milliseconds query_timeout,
                   milliseconds move_patience)
      : query_timeout_(query_timeout),
        move_patience_(move_patience),
        options_(std::move(meta)),
        random_(random),
        meta_(std::make_shared<rpc::MetaClient>(options_, random)),
        queries_(NewThreadExecutor("meta-query")),
        slot_stats_(NewThreadExecutor("meta-slots")),
        user_edits_(NewThreadExecutor("meta-users")),
        background_(NewThreadExecutor("meta-report")),
        changes_(NewThreadExecutor("meta-change")) {}
  // Ends the calls under way, so that the threads can be joined.
  ~MetaCatalogAdmin() override { Meta()->Cancel(); }

  void Query(QueryDone done) override {
    {
      MutexLock lock(mu_);
      if (asking_.size() < kMaxWaiting) {
        asking_.push_back(std::move(done));
        if (asking_.size() == 1) queries_->Post([this] { AskForAll(); });
        return;
      }
    }
    done(TooMany());
  }
  void ListSlotStats(WeightsDone done) override {
    if (slot_stats_->Backlog() >= kMaxWaiting) return done(TooMany());
    slot_stats_->Post([this, done = std::move(done)]() mutable {
      done(Meta()->ListWeights(/*slot_stats=*/true, query_timeout_));
    });
  }
  void Join(uint64_t gid, std::vector<std::string> addresses, Done done) override {
    Change(std::move(done), [this, gid, addresses = std::move(addresses)] {
      return Meta()->Join(gid, addresses, kChangeTimeout);
    });
  }
  void Leave(uint64_t gid, Done done) override {
    Change(std::move(done),
           [this, gid] { return rpc::LeaveKnownGroup(*Meta(), gid, kChangeTimeout); });
  }
  void Move(uint64_t gid, std::vector<uint32_t> slots, Done done) override {
    auto logged = [this, gid, slots, done = std::move(done)](absl::Status status) mutable {
      if (!status.ok()) return done(std::move(status));
      AwaitMove({gid, std::move(slots), Steady::now() + move_patience_, std::move(done)}, {});
    };
    Change(std::move(logged), [this, gid, slots = std::move(slots)] {
      return Meta()->Move(gid, slots, kChangeTimeout);
    });
  }
  void EditUsers(rpc::UsersEdit edit, UsersDone done) override {
    if (user_edits_->Backlog() >= kMaxWaiting) return done(TooMany());
    user_edits_->Post([this, edit = std::move(edit), done = std::move(done)]() mutable {
      done(rpc::EditUsers(*Meta(), edit, kUsersTimeout));
    });
  }
  void ReportProxy(metapb::ReportProxyRequest request, ReportDone done) override {
    if (background_->Backlog() >= kMaxWaiting) return done(TooMany());
    background_->Post([this, request = std::move(request), done = std::move(done)]() mutable {
      done(Meta()->ReportProxy(request, query_timeout_));
    });
  }
  void ConfirmUsers(const metapb::ConfirmUsersRequest& request) override {
    confirmer_.Confirm(request);
  }
  void SetCatalogWanted(const std::function<void()>& wanted) override {
    confirmer_.SetCatalogWanted(wanted);
  }
  void Learn(const std::vector<std::string>& meta_servers, const std::string& cluster_id) override {
    Meta()->Learn(meta_servers, cluster_id);
  }
  void FollowRecovery(const catalog::Catalog& catalog) override {
    rpc::MetaClientOptions options = options_;
    options.seeds = rpc::MetaServersOf(catalog);
    options.cluster_id = catalog.cluster_id();
    std::shared_ptr<rpc::MetaClient> lost;
    {
      MutexLock lock(mu_);
      if (rpc::GenerationOf(catalog) <= generation_ || options.seeds.empty()) return;
      generation_ = rpc::GenerationOf(catalog);
      lost = std::exchange(meta_, std::make_shared<rpc::MetaClient>(std::move(options), random_));
    }
    lost->Cancel();
  }

 private:
  using Steady = std::chrono::steady_clock;

  struct Moving {
    uint64_t gid;
    std::vector<uint32_t> slots;
    Steady::time_point until;
    Done done;
  };

  std::shared_ptr<rpc::MetaClient> Meta() {
    MutexLock lock(mu_);
    return meta_;
  }

  void AwaitMove(Moving moving, milliseconds pause) {
    background_->PostAfter(pause, [this, moving = std::move(moving)]() mutable {
      // Only the leader answers this call. A follower's catalog may not have the move yet.
      const absl::StatusOr<metapb::ListMovesReply> reply = Meta()->ListMoves(query_timeout_);
      const absl::Status state =
          reply.ok()
              ? StateOfMove(reply->catalog(), moving.gid, moving.slots)
              : absl::DeadlineExceededError(
                    "the slot migration has started, but meta did not report its progress: " +
                    std::string(reply.status().message()));
      const bool waits = absl::IsDeadlineExceeded(state) && !absl::IsCancelled(reply.status());
      if (!waits || Steady::now() >= moving.until) return moving.done(state);
      AwaitMove(std::move(moving), kMovePoll);
    });
  }

  // Who comes while a question is under way waits for the next: an answer must not be older than
  // who asked.
  void AskForAll() {
    std::vector<QueryDone> asking;
    {
      MutexLock lock(mu_);
      asking.swap(asking_);
    }
    const absl::StatusOr<metapb::QueryReply> reply = Meta()->Query(query_timeout_);
    for (QueryDone& done : asking) done(reply);
  }

  static absl::Status TooMany() {
    return absl::ResourceExhaustedError("too many calls to meta are waiting; try again later");
  }

  template <typename Call>
  void Change(Done done, Call call) {
    if (changes_->Backlog() >= kMaxWaiting) return done(TooMany());
    changes_->Post([done = std::move(done), call = std::move(call)]() mutable { done(call()); });
  }

  const milliseconds query_timeout_;
  const milliseconds move_patience_;
  const rpc::MetaClientOptions options_;
  const Random random_;
  Mutex mu_;
  std::shared_ptr<rpc::MetaClient> meta_ ABSL_GUARDED_BY(mu_);  // shared with the calls under way
  uint64_t generation_ ABSL_GUARDED_BY(mu_) = 0;
  std::vector<QueryDone> asking_ ABSL_GUARDED_BY(mu_);
  UsersConfirmer confirmer_{[this] { return Meta(); }};
  // A change may take long; questions do not wait for it.
  std::unique_ptr<Executor> queries_;
  std::unique_ptr<Executor> slot_stats_;
  std::unique_ptr<Executor> user_edits_;
  std::unique_ptr<Executor> background_;  // reports, and looks at moves
  std::unique_ptr<Executor> changes_;     // ends first: it posts to background_
};

// For a proxy that was given kv servers only: they serve the catalog, and cannot change it.
class NoMeta final : public CatalogAdmin {
 public:
  void Query(QueryDone done) override { done(Unavailable()); }
  void ListSlotStats(WeightsDone done) override { done(Unavailable()); }
  void Join(uint64_t, std::vector<std::string>, Done done) override { done(Unavailable()); }
  void Leave(uint64_t, Done done) override { done(Unavailable()); }
  void Move(uint64_t, std::vector<uint32_t>, Done done) override { done(Unavailable()); }
  void EditUsers(rpc::UsersEdit, UsersDone done) override { done(Unavailable()); }
  void ReportProxy(metapb::ReportProxyRequest, ReportDone done) override { done(Unavailable()); }

 private:
  static absl::Status Unavailable() {
    return absl::UnavailableError("this proxy has no addresses of meta servers (setting meta)");
  }
};

}  // namespace

std::unique_ptr<CatalogAdmin> NewMetaCatalogAdmin(rpc::MetaClientOptions meta, Random random,
                                                  milliseconds query_timeout,
                                                  milliseconds move_patience) {
  if (meta.seeds.empty()) return std::make_unique<NoMeta>();
  return std::make_unique<MetaCatalogAdmin>(std::move(meta), random, query_timeout, move_patience);
}

}  // namespace kdb::proxy
