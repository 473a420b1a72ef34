#include "pkg/member/address_check.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/shard/group_name.h"

namespace kdb::member {
namespace {

constexpr std::chrono::milliseconds kAddressCallTimeout{1000};
constexpr size_t kMaxDialledAddresses = 64;
constexpr char kTestCopyAdvice[] = "To make a test cluster, restore a backup (kdb-backup restore)";

std::string MemberName(const AddressCheck::Place& place) {
  return fmt::format("member {} of {}", place.self.id, shard::GroupName(place.gid));
}

absl::Status RunsOnCopy(const AddressCheck::Place& place) {
  return absl::UnavailableError(
      fmt::format("this server runs on a copy of a disk: another process is {} at {}. The copied "
                  "catalog names the original's servers, so it is not served. {}",
                  MemberName(place), place.self.address, kTestCopyAdvice));
}

absl::Status IsNotAtAddress(const AddressCheck::Place& place, const std::string& why) {
  return absl::UnavailableError(fmt::format(
      "{} has the address {}, which does not lead to this server ({}), so its catalog is not "
      "served. If the disk is a copy, stop this server. {}. If the member's only disk has moved, "
      "run kdbctl member update. Otherwise check DNS and load balancers",
      MemberName(place), place.self.address, why, kTestCopyAdvice));
}

absl::Status HasPrivateName(const AddressCheck::Place& place, const std::string& outsider) {
  return absl::UnavailableError(fmt::format(
      "{} has the address {}, whose name this machine maps to itself (/etc/hosts or its host "
      "name), as a cloned machine would. The cluster also has {}, so the catalog is served once "
      "another machine has called this server by that name. If the disk is a copy, stop this "
      "server. {}. Otherwise start a server on another machine, or run kdbctl status there. If all "
      "servers are on this machine, list their names in /etc/hosts, or give this member an IP "
      "address with kdbctl member update",
      MemberName(place), place.self.address, outsider, kTestCopyAdvice));
}

}  // namespace

AddressCheck::AddressCheck(Parts parts)
    : parts_(std::move(parts)),
      warnings_(parts_.logger),
      started_(parts_.clock.Monotonic()),
      attempts_(parts_.executor) {
  if (!parts_.was_member) return;
  MutexLock lock(mu_);
  finding_.status = absl::UnavailableError("this server has not checked its own address yet");
}

void AddressCheck::Start() {
  attempts_.Post([this] { status().ok() ? parts_.on_proven() : Attempt(kFirstPause); });
}

void AddressCheck::Attempt(std::chrono::milliseconds pause) {
  if (const std::optional<Place> place = parts_.place(); place && !place->self.address.empty()) {
    const Finding finding = Examine(*place);
    {
      MutexLock lock(mu_);
      finding_ = finding;
      address_ = place->self.address;
    }
    if (finding.status.ok()) return parts_.on_proven();
    if (finding.needs_person && parts_.clock.Monotonic() - started_ >= kWarnAfter) {
      warnings_.Warn(std::string(finding.status.message()), parts_.clock.Now());
    }
  }
  attempts_.PostAfter(pause, [this, pause] { Attempt(std::min(2 * pause, kLongestPause)); });
}

AddressCheck::Finding AddressCheck::Examine(const Place& place) {
  // Peers dial only registered addresses (run_check.h).
  if (place.reached_by_peer) return {};
  const auto there = parts_.admin.Identify({place.self.address}, kAddressCallTimeout).front();
  const bool is_self = there.ok() && there->run() == parts_.run;
  if (!is_self && there.ok() && there->uuid() == place.self.uuid) {
    return {.status = RunsOnCopy(place), .found_original = true, .needs_person = true};
  }
  // A cloned machine keeps its host name, and resolves that name to itself.
  if (!WasDialled(place.self.address, /*from_elsewhere=*/true)) {
    if (const std::string outsider = FindOutsider(place); !outsider.empty()) {
      return {.status = HasPrivateName(place, outsider), .needs_person = true};
    }
  }
  if (!is_self && !WasDialled(place.self.address, /*from_elsewhere=*/false)) {
    const std::string why(there.ok() ? "another server answers there" : there.status().message());
    return {.status = IsNotAtAddress(place, why), .needs_person = true};
  }
  if (!place.obstacle.ok()) return {.status = place.obstacle, .needs_person = true};
  // A clone may also have a name server of its own. The group's leader knows better, and other
  // members serve the catalog until that leader arrives.
  if (!PeersHaveLeader(place)) return {};
  return {.status = IsNotAtAddress(place, "the group's leader has not reached it yet")};
}

bool AddressCheck::PeersHaveLeader(const Place& place) {
  const auto replies = parts_.admin.Status(place.peers, kAddressCallTimeout);
  return std::ranges::any_of(replies, [&place](const auto& peer) {
    return peer.ok() && peer->gid() == place.gid && peer->leader() != 0;
  });
}

std::string AddressCheck::FindOutsider(const Place& place) const {
  const std::string& own = place.self.address;
  if (!HasHostName(own) || !parts_.leads_here(own)) return "";
  std::vector<std::string> others = place.peers;
  if (place.catalog != nullptr) {
    for (const auto& member : place.catalog->meta().members()) others.push_back(member.address());
    for (const catalog::Group& group : place.catalog->groups()) {
      for (const auto& member : group.members()) others.push_back(member.address());
    }
  }
  const auto outsider = std::ranges::find_if_not(others, parts_.leads_here);
  return outsider == others.end() ? "" : *outsider;
}

bool AddressCheck::WasDialled(const std::string& address, bool from_elsewhere) const {
  MutexLock lock(mu_);
  const auto dialled = dialled_.find(address);
  return dialled != dialled_.end() && (dialled->second || !from_elsewhere);
}

void AddressCheck::NoteDialled(std::string_view address, std::string_view peer) {
  if (status().ok()) return;
  const bool from_elsewhere = IsOnAnotherMachine(peer);
  MutexLock lock(mu_);
  if (dialled_.size() >= kMaxDialledAddresses) dialled_.clear();  // callers come again
  dialled_[std::string(address)] |= from_elsewhere;
}

void AddressCheck::NoteCall(const grpc::CallbackServerContext& call) {
  const grpc::string_ref dialled = call.ExperimentalGetAuthority();
  NoteDialled({dialled.data(), dialled.size()}, call.peer());
}

absl::Status AddressCheck::status() const {
  MutexLock lock(mu_);
  return finding_.status;
}

std::string AddressCheck::unproven_address() const {
  MutexLock lock(mu_);
  return finding_.status.ok() ? "" : address_;
}

bool AddressCheck::found_original() const {
  MutexLock lock(mu_);
  return finding_.found_original;
}

}  // namespace kdb::member
