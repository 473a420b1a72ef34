#include "pkg/rpc/gossip.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/escaping.h"
#include "pkg/base/mutant.h"
#include "pkg/rpc/generation.h"

namespace kdb::rpc {
namespace {

bool TakesPart(const Knowledge& own) {
  return own.catalog != nullptr && !own.catalog->cluster_id().empty();
}

bool IsOwnCluster(const Knowledge& own, const std::string& cluster_id) {
  return TakesPart(own) && cluster_id == own.catalog->cluster_id();
}

std::pair<uint64_t, uint64_t> RankOf(const catalog::Catalog& catalog) {
  return {GenerationOf(catalog), static_cast<uint64_t>(catalog.abandoned_size())};
}

// Has the catalog if `reader` is behind.
gossippb::View ViewFor(const Knowledge& own, const gossippb::View& reader) {
  gossippb::View view;
  if (!TakesPart(own)) return view;
  const auto rank = RankOf(*own.catalog);
  view.set_cluster_id(own.catalog->cluster_id());
  view.set_generation(rank.first);
  view.set_abandoned(rank.second);
  view.set_uuid(own.uuid);
  view.set_gid(own.gid);
  view.set_fenced(own.fenced);
  if (IsOwnCluster(own, reader.cluster_id()) &&
      std::pair(reader.generation(), reader.abandoned()) < rank) {
    *view.mutable_catalog() = *own.catalog;
  }
  return view;
}

// An address proves nothing: a server of another group may have it by now.
bool IsOwnPeer(const Knowledge& own, const gossippb::View& other) {
  if (KDB_MUTANT(any_fence_spreads)) return own.gid != 0;
  return own.gid != 0 && other.gid() == own.gid &&
         std::ranges::count(own.peers, other.uuid(), &catalog::Member::uuid) > 0;
}

struct Neighbors {
  std::set<std::string> near;  // meta, and the own group
  std::set<std::string> far;
};

Neighbors NeighborsOf(const Knowledge& own) {
  Neighbors all{.near = {own.meta_seeds.begin(), own.meta_seeds.end()},
                .far = {own.kv_seeds.begin(), own.kv_seeds.end()}};
  const auto add = [&own](const auto& members, std::set<std::string>& to) {
    for (const catalog::Member& member : members) {
      const bool self = !own.uuid.empty() && member.uuid() == own.uuid;
      if (!self && !member.address().empty()) to.insert(member.address());
    }
  };
  add(own.peers, all.near);
  add(own.catalog->meta().members(), all.near);
  for (const catalog::Group& group : own.catalog->groups()) add(group.members(), all.far);
  for (const std::string& address : all.near) all.far.erase(address);
  return all;
}

}  // namespace

Gossip::Gossip(GossipHost host, GossipCalls& calls, Executor& executor, const Clock& clock,
               Random random, obs::Logger logger)
    : host_(std::move(host)),
      calls_(calls),
      clock_(clock),
      logger_(std::move(logger)),
      random_(random),
      tasks_(executor) {}

void Gossip::Start(Task surveyed) {
  tasks_.Post([this, surveyed = std::move(surveyed)]() mutable {
    started_ = true;
    surveyed_ = std::move(surveyed);
    RoundAndRepeat();
    if (asking_ == 0) std::exchange(surveyed_, nullptr)();
  });
}

gossippb::View Gossip::Answer(const gossippb::View& caller) const {
  return ViewFor(host_.knowledge(), caller);
}

void Gossip::Hear(gossippb::View caller) {
  tasks_.Post([this, caller = std::move(caller)] {
    if (started_) Learn(host_.knowledge(), caller, "directory " + absl::CHexEscape(caller.uuid()));
  });
}

void Gossip::RoundAndRepeat() {
  Round();
  tasks_.PostAfter(kRoundEvery, [this] { RoundAndRepeat(); });
}

void Gossip::Round() {
  const Knowledge own = host_.knowledge();
  if (!TakesPart(own)) return;
  const gossippb::View view = ViewFor(own, {});
  std::string serialized = view.SerializeAsString();
  const bool news = serialized != spread_;
  if (news) {
    spread_ = std::move(serialized);
    for (auto& [_, contact] : contacts_) contact.due = {};
  }
  for (const std::string& address : Choose(own, news ? kFirstDraw : 1)) {
    contacts_[address].asking = true;
    ++asking_;
    calls_.Ask(address, view, [this, address](const auto& answer) { OnAnswer(address, answer); });
  }
}

std::vector<std::string> Gossip::Choose(const Knowledge& own, size_t draws) {
  const Neighbors all = NeighborsOf(own);
  std::erase_if(contacts_, [&all](const auto& contact) {
    return !contact.second.asking && !all.near.contains(contact.first) &&
           !all.far.contains(contact.first);
  });
  const auto due_among = [this, now = clock_.Monotonic()](const std::set<std::string>& addresses) {
    std::vector<std::string> due;
    for (const std::string& address : addresses) {
      const Contact& contact = contacts_[address];
      if (!contact.asking && contact.due <= now) due.push_back(address);
    }
    return due;
  };
  std::vector<std::string> chosen = due_among(all.near), far = due_among(all.far);
  // Those that have waited longest go first. Chance breaks ties, so that processes differ.
  for (size_t i = far.size(); i > 1; --i) std::swap(far[i - 1], far[random_.Uniform(i)]);
  std::ranges::stable_sort(far, {}, [this](const auto& address) { return contacts_[address].due; });
  far.resize(std::min(far.size(), draws));
  chosen.insert(chosen.end(), far.begin(), far.end());
  return chosen;
}

void Gossip::OnAnswer(const std::string& address, const absl::StatusOr<gossippb::View>& answer) {
  Contact& contact = contacts_[address];
  contact = {.due = clock_.Monotonic(), .asking = false};
  const Knowledge own = host_.knowledge();
  if (answer.ok() && IsOwnCluster(own, answer->cluster_id())) {
    contact.due += kAskAgainAfter;
    const gossippb::View view = ViewFor(own, *answer);
    const bool lacks_fence = own.fenced && !answer->fenced() && IsOwnPeer(own, *answer);
    if ((view.has_catalog() || lacks_fence) && !own.uuid.empty() &&
        !KDB_MUTANT(gossip_never_tells)) {
      calls_.Tell(address, view);
    }
    const bool ignored = KDB_MUTANT(gossip_ignores_answers);
    if (!ignored) Learn(own, *answer, address);
  }
  if (--asking_ == 0 && surveyed_ != nullptr) std::exchange(surveyed_, nullptr)();
}

void Gossip::Learn(const Knowledge& own, const gossippb::View& other, const std::string& from) {
  if (!IsOwnCluster(own, other.cluster_id())) return;
  const catalog::Catalog& catalog = other.catalog();
  if (IsOwnCluster(own, catalog.cluster_id()) && RankOf(catalog) > RankOf(*own.catalog)) {
    logger_->info(
        "{} reports a recovery of meta or of a shard group: it has catalog version {}, this "
        "process {}",
        from, catalog.version(), own.catalog->version());
    host_.on_catalog(catalog);
  }
  if (other.fenced() && !own.fenced && IsOwnPeer(own, other)) {
    logger_->info("{} is a fenced member of group {}", from, own.gid);
    host_.on_fenced_peer();
  }
}

}  // namespace kdb::rpc
