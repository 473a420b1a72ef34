#include "pkg/testing/sim/stream.h"

#include <utility>

#include "pkg/testing/sim/floor/floor_checks.h"
#include "pkg/testing/sim/sim_server.h"
#include "pkg/wire/batch.h"

namespace kdb::sim {
namespace {

constexpr std::chrono::milliseconds kTellLevelEvery{100};

std::function<void(routing::ShardLinkHandler&)> LeaderChanged(std::string leader) {
  return [leader = std::move(leader)](routing::ShardLinkHandler& h) { h.OnLeaderChanged(leader); };
}

// A batch without ops only asks for the feature version.
bool HasResults(std::string_view batch_reply) {
  return !wire::DecodeBatchReply(batch_reply).value().results.empty();
}

void CountSteps(World& world, std::string_view batch_reply) {
  const wire::BatchReply reply = wire::DecodeBatchReply(batch_reply).value();
  for (const wire::Result& result : reply.results) {
    if (result.code == wire::ResultCode::kUnfinished) ++world.steps;
    if (result.code == wire::ResultCode::kHeld) ++world.held;
  }
}

}  // namespace

std::shared_ptr<Stream> Stream::Open(World& world, testing::EndpointId proxy,
                                     testing::SimExecutor& executor, SimServer* server,
                                     routing::ShardLinkHandler& handler) {
  std::shared_ptr<Stream> stream(new Stream(world, proxy, executor, server, handler));
  stream->Connection::Open();
  return stream;
}

Stream::Stream(World& world, testing::EndpointId proxy, testing::SimExecutor& executor,
               SimServer* server, routing::ShardLinkHandler& handler)
    : Connection(world, proxy, server), executor_(executor), handler_(handler) {}

void Stream::SendWrite(std::string batch) {
  ToReplica([self = Self(), batch = std::move(batch)](SimServer& server) {
    server::KvReplica& replica = server.kv()->replica();
    replica.Write(batch, [self, &server, &replica](absl::StatusOr<Payload> reply) {
      if (!reply.ok()) return self->ToProxy(LeaderChanged(server.LeaderAddress()));
      CheckAnswer(self->world(), server, [&] { return HasResults(reply->view()); });
      if (self->world().scenario.copies) CountSteps(self->world(), reply->view());
      // A reply may be trimmed before any engine has stored it.
      if (self->world().scenario.queues) self->world().elements.Logged(reply->view());
      self->TellApplyLevel(replica.apply_level());
      self->ToProxy([self, reply = *std::move(reply)](routing::ShardLinkHandler& h) {
        self->on_write_reply(reply.view());
        h.OnWriteReply(reply.view());
      });
    });
  });
}

void Stream::SendRead(uint64_t id, std::string batch) {
  ToReplica([self = Self(), id, batch = std::move(batch)](SimServer& server) {
    server::KvReplica& replica = server.kv()->replica();
    replica.Read(batch, id, [self, &server, &replica](absl::StatusOr<Payload> reply) {
      if (!reply.ok()) return;  // the server is going, and the stream with it
      CheckAnswer(self->world(), server, [&] { return HasResults(reply->view()); });
      self->TellApplyLevel(replica.apply_level());
      self->ToProxy([reply = *std::move(reply)](routing::ShardLinkHandler& h) {
        h.OnReadReply(reply.view());
      });
    });
  });
}

void Stream::OpenSession(uint64_t request_id) {
  ToReplica([self = Self(), request_id](SimServer& server) {
    server::KvReplica& replica = server.kv()->replica();
    replica.OpenSession(
        [self, &server, &replica, request_id](absl::StatusOr<kv::OpenedSession> session) {
          self->TellApplyLevel(replica.apply_level());
          CheckAnswer(self->world(), server, [&] { return session.ok(); });
          if (session.ok()) {
            return self->ToProxy([request_id, opened = *session](routing::ShardLinkHandler& h) {
              h.OnSessionOpened(request_id, opened.session, opened.log_time_ms);
            });
          }
          self->ToProxy([request_id, why = replica.RefusalOf(session.status()),
                         leader = server.LeaderAddress()](routing::ShardLinkHandler& h) {
            h.OnSessionRefused(request_id, why, leader);
          });
        });
  });
}

void Stream::TellApplyLevel(uint32_t level) {
  if (level == told_level_) return;
  told_level_ = level;
  ToProxy([level](routing::ShardLinkHandler& h) { h.OnApplyLevel(level); });
}

void Stream::WatchApplyLevel(SimServer& server) {
  world().loop.After(kTellLevelEvery, [self = Self(), &server] {
    if (self->over() || self->closed_at_server() || self->told_level_ == kv::kApplyLevel) return;
    if (server.running() && server.kv() != nullptr && server.leads()) {
      self->TellApplyLevel(server.kv()->replica().apply_level());
    }
    self->WatchApplyLevel(server);
  });
}

void Stream::CloseSession(uint64_t session) {
  ToReplica([session](SimServer& server) { server.kv()->replica().CloseSession(session); });
}

void Stream::Announce(const std::string& leader) { ToProxy(LeaderChanged(leader)); }

void Stream::ToReplica(Call call) {
  ToServer([self = Self(), call = std::move(call)](SimServer& server) {
    if (server.kv() == nullptr) return self->CloseAtServer(true);
    // A new group, too, may raise its level after a stream has opened.
    const Scenario& scenario = self->world().scenario;
    const bool may_rise = scenario.upgrades || scenario.rescue || scenario.rollbacks;
    if (may_rise && !std::exchange(self->watches_level_, true)) {
      self->WatchApplyLevel(server);
    }
    call(server);
  });
}

void Stream::ToProxy(Answer answer) {
  ToClient([self = Self(), answer = std::move(answer)] {
    self->executor_.Post([self, answer] {
      if (self->abandoned()) return;
      self->on_answer();
      answer(self->handler_);
    });
  });
}

void Stream::OnBroken(const std::string& why) {
  executor_.Post([self = Self(), why] {
    if (!self->abandoned()) self->handler_.OnBroken(absl::UnavailableError(why));
  });
}

}  // namespace kdb::sim
