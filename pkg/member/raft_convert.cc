#include "pkg/member/raft_convert.h"

#include <fmt/format.h>

#include <optional>
#include <utility>

namespace kdb::member {
namespace {

void VitalsToProto(const raft::Vitals& vitals, raftpb::Vitals* out) {
  out->set_applied(vitals.applied);
  out->set_delay_ms(vitals.delay.ms);
  out->set_cause(vitals.delay.cause);
  out->set_yielded_ms(vitals.yielded_ms);
  out->set_sickness(static_cast<uint32_t>(vitals.sickness));
}

// A newer release may know more states. Its report then counts as missing.
std::optional<raft::Vitals> VitalsFromProto(const raftpb::Vitals& in) {
  if (in.cause() > raft::Delay::kCpu ||
      in.sickness() > static_cast<uint32_t>(raft::Sickness::kCutOff)) {
    return std::nullopt;
  }
  return raft::Vitals{.applied = in.applied(),
                      .delay = {in.delay_ms(), static_cast<raft::Delay::Cause>(in.cause())},
                      .yielded_ms = in.yielded_ms(),
                      .sickness = static_cast<raft::Sickness>(in.sickness())};
}

}  // namespace

void ToProto(const raft::Message& m, raftpb::Message* out) {
  out->set_type(static_cast<uint32_t>(m.type));
  out->set_from(m.from);
  out->set_to(m.to);
  out->set_term(m.term);
  out->set_index(m.index);
  out->set_log_term(m.log_term);
  out->set_commit(m.commit);
  out->set_reject(m.reject);
  out->set_force(m.force);
  out->set_cordoned(m.cordoned);
  out->set_conf_known(m.conf_known);
  out->set_hint_index(m.hint_index);
  out->set_hint_term(m.hint_term);
  out->set_context(m.context);
  out->set_lease_stamp(m.lease_stamp);
  out->set_lease_promise(m.lease_promise);
  out->set_wall_ms(m.wall_ms);
  out->set_log_time_term(m.log_time.term);
  out->set_log_time_index(m.log_time.index);
  out->set_log_time_ms(m.log_time.ms);
  out->set_disk_full(m.disk_full);
  out->set_hash_index(m.state_hash.index);
  out->set_hash_digest(m.state_hash.digest);
  if (m.vitals) VitalsToProto(*m.vitals, out->mutable_vitals());
  if (m.digest.run != 0) {
    raftpb::MemberDigest* digest = out->mutable_digest();
    digest->set_run(m.digest.run);
    digest->set_started_at(m.digest.started_at);
    digest->set_index(m.digest.point.index);
    digest->set_digest(m.digest.point.digest);
  }
  for (const raft::Entry& e : m.entries) {
    raftpb::Entry* entry = out->add_entries();
    entry->set_index(e.index);
    entry->set_term(e.term);
    entry->set_type(static_cast<uint32_t>(e.type));
    entry->set_data(e.data.view().data(), e.data.size());
  }
  if (m.type == raft::MessageType::kSnapshot) {
    out->mutable_snapshot()->set_index(m.snapshot.index);
    out->mutable_snapshot()->set_term(m.snapshot.term);
  }
}

absl::StatusOr<raft::Message> FromProto(raftpb::Message* in) {
  if (in->type() > static_cast<uint32_t>(raft::MessageType::kTransferTo)) {
    return absl::InvalidArgumentError(fmt::format("raft message of unknown type {}", in->type()));
  }
  raft::Message m{.type = static_cast<raft::MessageType>(in->type()),
                  .from = in->from(),
                  .to = in->to(),
                  .term = in->term(),
                  .index = in->index(),
                  .log_term = in->log_term(),
                  .commit = in->commit(),
                  .reject = in->reject(),
                  .force = in->force(),
                  .cordoned = in->cordoned(),
                  .conf_known = in->conf_known(),
                  .hint_index = in->hint_index(),
                  .hint_term = in->hint_term(),
                  .context = in->context(),
                  .lease_stamp = in->lease_stamp(),
                  .lease_promise = in->lease_promise(),
                  .wall_ms = in->wall_ms(),
                  .disk_full = in->disk_full(),
                  .state_hash = {.index = in->hash_index(), .digest = in->hash_digest()},
                  .log_time = {.term = in->log_time_term(),
                               .index = in->log_time_index(),
                               .ms = in->log_time_ms()},
                  .entries = {},
                  .snapshot = {}};
  m.entries.reserve(in->entries_size());
  for (raftpb::Entry& entry : *in->mutable_entries()) {
    if (entry.type() > static_cast<uint32_t>(raft::EntryType::kConfChange)) {
      return absl::InvalidArgumentError(fmt::format("raft entry of unknown type {}", entry.type()));
    }
    m.entries.push_back({.index = entry.index(),
                         .term = entry.term(),
                         .type = static_cast<raft::EntryType>(entry.type()),
                         .data = Payload(std::move(*entry.mutable_data()))});
  }
  if (in->has_vitals()) m.vitals = VitalsFromProto(in->vitals());
  if (in->has_digest()) {
    const raftpb::MemberDigest& digest = in->digest();
    m.digest = {.run = digest.run(),
                .started_at = digest.started_at(),
                .point = {.index = digest.index(), .digest = digest.digest()}};
  }
  if (in->has_snapshot()) {
    m.snapshot = {.index = in->snapshot().index(), .term = in->snapshot().term()};
  }
  return m;
}

size_t MessageBytes(const raft::Message& message) {
  size_t bytes = 128;
  for (const raft::Entry& e : message.entries) bytes += raft::EntryBytes(e);
  return bytes;
}

}  // namespace kdb::member
