#include "pkg/meta/succession.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/base/mutant.h"
#include "pkg/datadir/paths.h"
#include "pkg/env/sealed_file.h"
#include "pkg/rpc/generation.h"
#include "pkg/rpc/meta_client.h"

namespace kdb::meta {
namespace {

constexpr uint8_t kSuccessorVersion = 1;
constexpr char kReplaced[] = "this meta server is abandoned: kdbctl recover has replaced its group";

bool ListsMetaServer(const catalog::Catalog& catalog, const std::string& uuid) {
  return std::ranges::count(catalog.meta().members(), uuid, &catalog::Member::uuid) > 0;
}

}  // namespace

bool IsSuccessor(const catalog::Catalog& other, const catalog::Catalog& own,
                 const std::string& uuid) {
  // A server that has yet to apply `recover`, or its own admission, may be the newer one.
  if (own.version() == 0 || !ListsMetaServer(own, uuid)) return false;
  if (other.cluster_id() != own.cluster_id() || other.meta().members().empty()) return false;
  // The own group reaches a later generation only by a very long log, and then lists this server.
  const auto is_kept = [&other](const auto& member) {
    return ListsMetaServer(other, member.uuid());
  };
  return rpc::GenerationOf(other) > rpc::GenerationOf(own) &&
         std::ranges::none_of(own.meta().members(), is_kept);
}

Succession::Succession(FileSystem& fs, const std::string& dir, std::string uuid, StateHub& hub,
                       obs::Logger logger)
    : fs_(fs),
      path_(datadir::Paths{dir}.catalog()),
      uuid_(std::move(uuid)),
      hub_(hub),
      logger_(std::move(logger)) {}

void Succession::Resume() {
  if (KDB_MUTANT(ended_meta_serves_again)) return;
  const absl::StatusOr<std::string> bytes = ReadSealed(fs_, path_, kSuccessorVersion);
  catalog::Catalog successor;
  if (bytes.ok() && successor.ParseFromString(*bytes)) return End(successor);
  logger_->warn("cannot read the new meta group's catalog: {}",
                bytes.ok() ? path_ + " is not a catalog" : std::string(bytes.status().message()));
  hub_.Stop(absl::UnavailableError(kReplaced));
}

bool Succession::Take(const catalog::Catalog& catalog) {
  if (successor() == nullptr) {
    const StatePtr state = hub_.Latest();
    if (state == nullptr || !IsSuccessor(catalog, state->catalog(), uuid_)) return false;
  }
  End(catalog);
  // The fence holds without this file, and fits on a full disk.
  const absl::Status kept = WriteSealed(fs_, path_, kSuccessorVersion, catalog.SerializeAsString());
  if (!kept.ok()) {
    logger_->warn("cannot keep the new meta group's catalog: {}", std::string(kept.message()));
  }
  return true;
}

void Succession::End(const catalog::Catalog& successor) {
  {
    MutexLock lock(mu_);
    successor_ = std::make_shared<const catalog::Catalog>(successor);
  }
  // UNAVAILABLE sends clients on to another server.
  hub_.Stop(absl::UnavailableError(fmt::format("{}; the meta servers are now {}", kReplaced,
                                               fmt::join(rpc::MetaServersOf(successor), ","))));
}

rpc::Knowledge Succession::knowledge() const {
  rpc::Knowledge own{.catalog = successor(), .uuid = uuid_};
  const StatePtr state = hub_.Latest();
  if (state == nullptr || state->catalog().version() == 0) return own;
  if (own.catalog == nullptr) {
    own.catalog = {state, &state->catalog()};
    return own;
  }
  // The successor's catalog does not name the old peers, which need the news most.
  for (const catalog::Member& member : state->catalog().meta().members()) {
    if (member.uuid() != uuid_) own.meta_seeds.push_back(member.address());
  }
  return own;
}

std::shared_ptr<const catalog::Catalog> Succession::successor() const {
  MutexLock lock(mu_);
  return successor_;
}

}  // namespace kdb::meta
