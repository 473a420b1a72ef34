// For tests of the entries that a leader logs by itself.
#pragma once

#include <gtest/gtest.h>

#include <memory>
#include <utility>
#include <vector>

#include "pkg/kv/shard_state.h"
#include "pkg/testing/engine/memory_engine.h"
#include "pkg/testing/idle_raft_node.h"
#include "pkg/testing/sim_loop.h"

namespace kdb::server {

// A group of one member. It applies each proposal at once, and answers a moment later.
class ApplyingNode final : public testing::IdleRaftNode {
 public:
  explicit ApplyingNode(testing::SimLoop& loop) : loop_(loop) {
    catalog::BirthCertificate birth;
    birth.set_gid(1);
    birth.add_hash_seed(1);
    birth.add_hash_seed(2);
    birth.add_members()->set_id(1);
    state = kv::ShardState::Open({}, birth, *engine_, metrics_).value();
  }

  void ProposeInTerm(raft::Term term, Payload data, raftnode::ProposeDone done) override {
    raftnode::CommittedEntry committed;
    committed.entry = {.index = state->applied().index + 1, .term = term, .data = data};
    std::vector<Payload> results;
    EXPECT_TRUE(state->Apply({&committed, 1}, &results).ok());
    EXPECT_TRUE(state->Commit().ok());
    log.emplace_back(data, results.at(0));
    loop_.After(answer_after,
                [done = std::move(done), result = results.at(0)]() mutable { done(result); });
  }

 private:
  testing::SimLoop& loop_;
  const std::unique_ptr<storage::Engine> engine_ = storage::NewMemoryEngine();
  obs::Registry metrics_;

 public:
  std::chrono::milliseconds answer_after{1};
  std::unique_ptr<kv::ShardState> state;
  std::vector<std::pair<Payload, Payload>> log;  // entries and their results
};

}  // namespace kdb::server
