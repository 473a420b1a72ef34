// A member whose peers send what they like: it keeps its own invariants (invariants.h) whatever
// comes. It cannot keep the group's: a peer that lies is no Raft. The input
// is a script: a byte names a step, its arguments follow. Numbers in messages are mostly near those
// that the member has, where all decisions are.
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "pkg/base/check.h"
#include "pkg/base/coding.h"
#include "pkg/raft/invariants.h"
#include "pkg/raft/memory_log_test.h"
#include "pkg/raft/raft.h"

namespace kdb::raft {
namespace {

constexpr Config kConfig{.id = 1,
                         .election_ticks = 3,
                         .max_append_bytes = 100,
                         .max_inflight_messages = 4,
                         .max_inflight_bytes = 300,
                         .max_uncommitted_bytes = 500,
                         .max_transfer_lag = 5,
                         .max_applying_bytes = 500,
                         .lease_promise = 4};
constexpr size_t kMostEntries = 4;  // of a message

// The driver's part, as raft.h says it.
class Member {
 public:
  Member() { Start(); }

  Raft& raft() { return *raft_; }
  const MemoryLog& log() const { return log_; }
  void Check() { invariants_->Check(raft_->Status()); }

  void Take() {
    Ready r = raft_->TakeReady();
    log_.Append(r.entries);
    for (const Entry& e : r.committed) PutInForce(e);
    if (!r.committed.empty()) raft_->Applied(applied_ = r.committed.back().index);
    writes_.push_back({r.seq, r.hard_state, std::move(r.entries)});
  }
  void Persist() {
    if (writes_.empty()) return;
    const Write write = std::move(writes_.front());
    writes_.pop_front();
    durable_log_.Append(write.entries);
    if (write.hard_state) hard_state_ = *write.hard_state;
    raft_->Persisted(write.seq);
  }
  void Crash() {
    writes_.clear();
    log_ = durable_log_;
    Start();
  }
  // A snapshot of the rest of the group, where `index` is beyond this log.
  void Install(const SnapshotMeta& snapshot) {
    if (snapshot.index <= raft_->Status().commit) return;
    if (log_.TermAt(snapshot.index) == snapshot.term) return;
    durable_log_.Reset(snapshot.index, snapshot.term);
    if (hard_state_.term < snapshot.term) hard_state_ = {.term = snapshot.term};
    hard_state_.commit = applied_ = snapshot.index;
    Crash();
  }
  void Compact() {
    log_.Compact(applied_);
    durable_log_.Compact(applied_);
  }

 private:
  struct Write {
    uint64_t seq;
    std::optional<HardState> hard_state;
    std::vector<Entry> entries;
  };

  void Start() {
    raft_.emplace(kConfig, Initial{hard_state_, conf_, applied_}, log_, Random(1));
    invariants_.emplace(kConfig);
  }
  // As committed_feed.cc: bytes that are no change change nothing.
  void PutInForce(const Entry& entry) {
    ConfChange change;
    if (entry.type == EntryType::kConfChange && DecodeConfChange(entry.data.view(), &change)) {
      conf_ = raft_->ApplyConfChange(change);
    }
  }

  MemoryLog log_, durable_log_;
  std::deque<Write> writes_;
  HardState hard_state_;
  ConfState conf_{.voters = {1, 2, 3}, .voters_outgoing = {}, .learners = {4}, .learners_next = {}};
  Index applied_ = 0;
  std::optional<Raft> raft_;
  std::optional<NodeInvariants> invariants_;  // since the last start
};

class Script {
 public:
  explicit Script(std::string_view in) : in_(in) {}

  void Run() {
    for (; !in_.rest().empty(); member_.Check()) Step();
    KDB_CHECK(member_.raft().term() < UINT64_MAX / 2, "no terms are left to campaign in");
  }

 private:
  uint8_t Byte() { return in_.Little<uint8_t>(); }
  // `base` or a neighbour of it; seldom any number at all.
  uint64_t Near(uint64_t base) {
    const uint8_t byte = Byte();
    if (byte == 255) return in_.Little<uint64_t>();
    if (byte == 254) return UINT64_MAX - Byte();
    return base + byte % 16 - std::min<uint64_t>(base, 8);
  }

  void Step() {
    Raft& raft = member_.raft();
    switch (Byte() % 16) {
      case 0:
        raft.SetTime(time_ += 2);
        return raft.Tick();
      case 1:
        return member_.Persist();
      case 2:
        return raft.Propose({Payload(std::string(Byte(), 'x'))}).IgnoreError();
      case 3:
        return Propose();
      case 4:
        return raft.ReadIndex(++context_).IgnoreError();
      case 5:
        return raft.TransferLeader(Byte() % 5).IgnoreError();
      case 6:
        return raft.SetStalled(Byte() % 2 == 0);
      case 7:
        return member_.Crash();
      case 8:
        return raft.ReportUnreachable(Byte() % 5);
      case 9:
        return Byte() % 2 == 0 ? raft.Campaign() : member_.Compact();
      case 10:
      case 11:
        return TakeReady();
      default:
        return Receive();
    }
  }

  void TakeReady() {
    if (member_.raft().HasReady()) member_.Take();
  }

  ConfChange Change() {
    ConfChange change;
    for (int n = Byte() % 4; n > 0; --n) {
      const uint8_t step = Byte();
      change.steps.push_back({static_cast<ConfChangeKind>(step % 4), NodeId{step} / 4 % 6});
    }
    return change;
  }
  void Propose() { member_.raft().ProposeConfChange(Change()).IgnoreError(); }

  void Receive() {
    const RaftStatus status = member_.raft().Status();
    Message m;
    m.type = static_cast<MessageType>(Byte() % 10);
    m.from = Byte() % 6;
    m.to = kConfig.id;
    m.term = status.term + Byte() % 3;
    if (m.term > status.term + 1) m.term = Near(status.term);
    m.index = Near(status.last_index);
    m.log_term = member_.log().TermAt(m.index).value_or(Near(status.term));
    m.commit = Near(status.commit);
    const uint8_t bits = Byte();
    m.reject = (bits & 1) != 0;
    m.force = (bits & 2) != 0;
    m.hint_index = Near(status.last_index);
    m.hint_term = Near(status.term);
    m.context = Near(context_);
    if ((bits & 0x80) != 0) {
      m.lease_stamp = Near(time_);
      m.lease_promise = static_cast<uint32_t>(Near(kConfig.lease_promise));
    }
    for (size_t n = bits / 4 % (kMostEntries + 1); n > 0; --n) m.entries.push_back(NextEntry(m));
    if (m.type == MessageType::kSnapshot) {
      m.snapshot = {.index = Near(status.last_index), .term = Near(status.term)};
    }
    member_.raft().Step(m);
    // Only a snapshot that there is can be fetched.
    const bool there = m.snapshot.term > 0 && m.snapshot.term <= member_.raft().term() &&
                       m.snapshot.index < status.last_index + 100;
    if (m.type == MessageType::kSnapshot && there && m.reject) member_.Install(m.snapshot);
  }

  // Mostly the one that belongs behind those that the message has.
  Entry NextEntry(const Message& m) {
    const uint8_t byte = Byte();
    Entry e;
    e.index = (m.entries.empty() ? m.index : m.entries.back().index) + 1;
    e.term = m.entries.empty() ? m.log_term : m.entries.back().term;
    if (byte % 4 == 1) e.term = m.term;
    if (byte % 16 == 15) e.index = Near(e.index);
    if (byte % 16 == 14) e.term = Near(e.term);
    e.type = static_cast<EntryType>(byte >> 4 & 1);
    if (e.type == EntryType::kConfChange) e.data = Payload(EncodeConfChange(Change()));
    return e;
  }

  ByteReader in_;
  Member member_;
  uint64_t context_ = 0;
  Micros time_ = 0;
};

}  // namespace
}  // namespace kdb::raft

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  kdb::raft::Script({reinterpret_cast<const char*>(data), size}).Run();
  return 0;
}
