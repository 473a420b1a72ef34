// A whole proxy over real sockets, with one shard group and a catalog made by the test.
#pragma once

#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include <asio.hpp>
#include <map>
#include <string>

#include "pkg/net/connection.h"
#include "pkg/proxy/proxy_server.h"
#include "pkg/pubsub/broker_server.h"
#include "pkg/redis/changed_keys.h"
#include "pkg/resp/reply_writer.h"
#include "pkg/rpc/server.h"
#include "pkg/shard/feature_versions.h"
#include "pkg/wire/batch.h"
#include "proto/shard.grpc.pb.h"

namespace kdb::proxy {
// Strings in a map; a batch is executed as it comes, and one that writes "stall" never is. Serves
// its catalog like a kv server whose meta is down.
class TinyShard final : public shardpb::Admin::Service {
 public:
  TinyShard() {
    auto open = [this](auto connection) {
      return std::make_unique<Stream>(*this, std::move(connection));
    };
    server_ = *rpc::Server::Start(
        {.address = "127.0.0.1:0"}, {loop_, clock_, metrics_, obs::NullLogger()}, {this},
        {{net::Service::kCommands, open}, {net::Service::kPubsub, [this](auto connection) {
                                             return broker_.Open(std::move(connection));
                                           }}});
    broker_.Attach({.cluster_id = "c", .gid = 1, .leader_address = [] { return std::string(); }});
    broker_.SetLeading(1);
  }
  std::string address() const { return "127.0.0.1:" + std::to_string(server_->port()); }
  // Empty: none.
  std::string Value(const std::string& key) {
    MutexLock lock(mu_);
    auto it = data_.find(key);
    return it == data_.end() ? "" : it->second;
  }
  void LoseMessages() { broker_.Publish({}, /*dropped=*/1); }
  void AwaitKey(const std::string& key) {
    MutexLock lock(mu_);
    while (!data_.contains(key)) changed_.Wait(mu_);
  }

  // While `hold` is set, writes are executed, but their replies wait.
  void HoldWriteReplies(bool hold) {
    MutexLock lock(mu_);
    holds_write_replies_ = hold;
    for (Task& send : std::exchange(held_replies_, {})) send();
  }

  // With `anew`, the user was deleted and created again.
  void SetUser(const std::string& name, const std::string& rules, bool anew = false) {
    MutexLock lock(mu_);
    catalog::User& user = users_[name];
    user.set_name(name);
    user.set_rules(rules);
    user.set_version(++catalog_version_);
    if (anew || user.created() == 0) user.set_created(catalog_version_);
  }

  // The catalog gives group 1 up, but this server goes on answering for it.
  void Abandon() {
    MutexLock lock(mu_);
    abandoned_at_ = ++catalog_version_;
  }

  // Only the catalog says so: this server goes on answering.
  void SetDemoted(bool demoted) {
    MutexLock lock(mu_);
    ++catalog_version_;
    demoted_at_ = demoted ? catalog_version_ : 0;
  }

  std::atomic<bool> serves_catalog = true;
  std::atomic<int> voters = 1;       // in the catalog; all at this address
  std::atomic<bool> silent = false;  // takes requests and answers none
  std::atomic<uint32_t> apply_level = shard::kFinalized.groups;
  std::atomic<int64_t> last_not_after_ms = 0;
  std::atomic<uint64_t> last_session = 0;  // that wrote

  grpc::Status Query(grpc::ServerContext*, const shardpb::QueryRequest*,
                     shardpb::QueryReply* reply) override {
    if (!serves_catalog) return {grpc::StatusCode::UNAVAILABLE, "no catalog"};
    catalog::Catalog& catalog = *reply->mutable_catalog();
    catalog.set_cluster_id("c");
    {
      MutexLock lock(mu_);
      catalog.set_version(catalog_version_);
      for (const auto& [name, user] : users_) *catalog.add_users() = user;
      if (demoted_at_ != 0) catalog.mutable_demotion()->set_index(demoted_at_);
      if (abandoned_at_ != 0) {
        catalog.add_abandoned(1);
        catalog.mutable_rescue()->set_abandoned_at(abandoned_at_);
      }
    }
    catalog::Group& group = *catalog.add_groups();
    group.set_gid(1);
    group.set_state(catalog.has_rescue() ? catalog::Group::ABANDONED : catalog::Group::JOINED);
    for (int i = 0; i < voters; ++i) group.add_members()->set_address(address());
    catalog::SlotRange& range = *catalog.add_slots();
    range.set_last(1023);
    range.set_gid(1);
    range.set_epoch(1);
    return grpc::Status::OK;
  }

 private:
  class Stream final : public net::Handler {
   public:
    Stream(TinyShard& shard, std::shared_ptr<net::Connection> connection)
        : shard_(shard), connection_(std::move(connection)) {}

    absl::Status OnFrame(std::string_view body) override {
      shardpb::CommandsRequest request;
      shardpb::CommandsReply reply;
      if (!request.ParseFromArray(body.data(), static_cast<int>(body.size()))) {
        return absl::InvalidArgumentError("malformed");
      }
      if (shard_.silent) return absl::OkStatus();
      if (request.has_hello()) {
        return request.hello().cluster_id() == "c" ? absl::OkStatus()
                                                   : absl::FailedPreconditionError("not c");
      }
      if (request.has_open_session()) {
        reply.mutable_session_opened()->set_request_id(request.open_session().request_id());
        reply.mutable_session_opened()->set_session(1000 + ++shard_.sessions_);
        reply.set_apply_level(shard_.apply_level);
      } else if (request.has_read_batch()) {
        reply.set_read_reply(
            shard_.Execute(request.read_batch().batch(), request.read_batch().id()));
        reply.set_apply_level(shard_.apply_level);
      } else if (request.kind_case() == shardpb::CommandsRequest::kWriteBatch) {
        if (request.write_batch().find("stall") != std::string::npos) return absl::OkStatus();
        reply.set_write_reply(shard_.Execute(request.write_batch(), 0));
        MutexLock lock(shard_.mu_);
        if (shard_.holds_write_replies_) {
          shard_.held_replies_.emplace_back([to = std::weak_ptr(connection_), reply] {
            if (const auto connection = to.lock()) connection->Send(net::ToFrame(reply));
          });
          return absl::OkStatus();
        }
      } else {
        return absl::OkStatus();
      }
      connection_->Send(net::ToFrame(reply));
      return absl::OkStatus();
    }
    void OnClosed(const absl::Status&) override {}

   private:
    TinyShard& shard_;
    const std::shared_ptr<net::Connection> connection_;
  };

  std::string Execute(const std::string& bytes, uint64_t id) {
    wire::Batch batch = *wire::DecodeBatch(bytes);
    wire::BatchReplyBuilder builder;
    builder.Start(batch.header.session, id == 0 ? batch.header.seq : id, 1);
    if (batch.header.session != 0) last_session = batch.header.session;
    MutexLock lock(mu_);
    for (const wire::Op& op : batch.ops) {
      last_not_after_ms = op.not_after_ms;
      std::string out =
          op.kind == wire::OpKind::kMulti ? RunTransaction(op) : Run(op.commands.front());
      wire::Result result;
      result.reply = out;
      builder.AddResult(result);
    }
    return builder.Finish();
  }
  void ReportChange(std::string_view key) {
    if (!broker_.wants_changed_keys()) return;
    pubsubpb::Message message;
    message.set_kind(pubsubpb::SIGNAL);
    message.set_channel(std::string(redis::kChangedKeysSignal));
    redis::AddToKeyList(*message.mutable_payload(), key);
    broker_.Publish({message});
  }
  std::string RunTransaction(const wire::Op& op) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    for (const wire::Watch& watch : op.watches) {
      if (versions_[std::string(watch.key)] != watch.rev) return "*-1\r\n";
    }
    std::string out = "*" + std::to_string(op.commands.size()) + "\r\n";
    for (const wire::CommandArgs& args : op.commands) {
      const bool is_condition = args[0] == "kdb.if";  // NX or XX
      if (is_condition && data_.contains(std::string(args[1])) != (args[2] == "XX"))
        return "*-1\r\n";
      out += is_condition ? "+OK\r\n" : Run(args);
    }
    return out;
  }
  std::string Run(const wire::CommandArgs& args) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    std::string out;
    resp::ReplyWriter reply(resp::Version::kResp2, out);
    if (args[0] == "kdb.watch") {
      reply.Array(args.size() - 1);
      for (size_t i = 1; i < args.size(); ++i) {
        reply.Integer(static_cast<int64_t>(versions_[std::string(args[i])]));
      }
    } else if (args[0] == "set" || args[0] == "SET") {
      data_[std::string(args[1])] = args[2];
      ++versions_[std::string(args[1])];
      changed_.NotifyAll();
      ReportChange(args[1]);
      reply.Ok();
    } else if (args[0] == "kdb.expired") {
      reply.Integer(0);
    } else if (args[0] == "dbsize") {
      reply.Integer(static_cast<int64_t>(data_.size()));
    } else if (auto it = data_.find(std::string(args[1])); it != data_.end()) {
      reply.Bulk(it->second);
    } else {
      reply.Null();
    }
    return out;
  }

  Mutex mu_;
  CondVar changed_;
  std::map<std::string, std::string> data_ ABSL_GUARDED_BY(mu_);
  std::map<std::string, uint64_t> versions_ ABSL_GUARDED_BY(mu_);
  std::map<std::string, catalog::User> users_ ABSL_GUARDED_BY(mu_);
  uint64_t catalog_version_ ABSL_GUARDED_BY(mu_) = 1;
  uint64_t abandoned_at_ ABSL_GUARDED_BY(mu_) = 0;
  uint64_t demoted_at_ ABSL_GUARDED_BY(mu_) = 0;
  bool holds_write_replies_ ABSL_GUARDED_BY(mu_) = false;
  std::vector<Task> held_replies_ ABSL_GUARDED_BY(mu_);
  std::atomic<uint64_t> sessions_ = 0;
  SystemClock clock_;
  obs::Registry metrics_;
  net::Loop loop_{"tiny"};
  pubsub::BrokerServer broker_{loop_, metrics_};
  std::unique_ptr<rpc::Server> server_;
};

// Real time, until the test stops it or puts it ahead. Thread-safe.
class AdjustableClock final : public Clock {
 public:
  Duration Monotonic() const override {
    Duration stopped_at = stopped_at_.load();
    return (stopped_at == Duration::zero() ? clock_.Monotonic() : stopped_at) + ahead_.load();
  }
  int64_t WallMillis() const override { return clock_.WallMillis(); }
  void Stop() { stopped_at_.store(clock_.Monotonic()); }
  void Jump(Duration by) { ahead_.store(ahead_.load() + by); }

 private:
  SystemClock clock_;
  std::atomic<Duration> ahead_{};
  std::atomic<Duration> stopped_at_{};  // zero: it goes on
};

class Client {
 public:
  explicit Client(int port, int receive_buffer = 0) : socket_(io_) {
    socket_.open(asio::ip::tcp::v4());
    if (receive_buffer > 0) {
      socket_.set_option(asio::socket_base::receive_buffer_size(receive_buffer));
    }
    socket_.connect({asio::ip::make_address("127.0.0.1"), static_cast<uint16_t>(port)});
  }
  void Send(const std::string& bytes) { asio::write(socket_, asio::buffer(bytes)); }
  // Exactly `n` bytes, fewer at the end of the stream.
  std::string Read(size_t n) {
    std::string bytes(n, '\0');
    asio::error_code error;
    bytes.resize(asio::read(socket_, asio::buffer(bytes), error));
    return bytes;
  }
  std::string ReadBulk() {
    std::string length;
    while (!length.ends_with("\r\n")) length += Read(1);
    return Read(std::stoul(length.substr(1)) + 2);
  }
  // Without its CR LF.
  std::string ReadLine() {
    std::string line;
    while (!line.ends_with("\r\n")) {
      std::string next = Read(1);
      if (next.empty()) return line + "(end of the stream)";
      line += next;
    }
    return line.substr(0, line.size() - 2);
  }
  void SendWhatItTakes(const std::string& bytes) {
    asio::error_code ignored;
    asio::write(socket_, asio::buffer(bytes), ignored);
  }
  // Up to an orderly end of the stream.
  std::string ReadAll() {
    std::string bytes;
    asio::error_code error;
    asio::read(socket_, asio::dynamic_buffer(bytes), error);
    EXPECT_EQ(error, asio::error::eof) << error.message();
    socket_.shutdown(asio::ip::tcp::socket::shutdown_both, error);  // whoever sends gives up
    return bytes;
  }
  std::string Ask(const std::string& line, const std::string& expected) {
    Send(line + "\r\n");
    return Read(expected.size());
  }
  // The end of the stream is here, and came with what was read last.
  bool Ended() {
    char next;
    return recv(socket_.native_handle(), &next, 1, MSG_PEEK | MSG_DONTWAIT) == 0;
  }
  // False: the other side does not take it any more.
  bool TrySend(const std::string& bytes) {
    asio::error_code error;
    asio::write(socket_, asio::buffer(bytes), error);
    return !error;
  }
  void CloseSending() { socket_.shutdown(asio::ip::tcp::socket::shutdown_send); }

 private:
  asio::io_context io_;
  asio::ip::tcp::socket socket_;
};

class ProxyServerTest : public ::testing::Test {
 protected:
  void Start() {
    options_.listen = {"127.0.0.1:0"};
    options_.kv_listen = "127.0.0.1:0";
    options_.kv_seeds = {shard_.address()};
    server_ =
        std::make_unique<ProxyServer>(options_, clock_, Random(1), metrics_, obs::NullLogger());
    ASSERT_TRUE(server_->Start().ok());
  }
  void Expect(Client& client, const std::string& line, const std::string& reply) {
    EXPECT_EQ(client.Ask(line, reply), reply) << line;
  }

  TinyShard shard_;
  AdjustableClock clock_;
  obs::Registry metrics_;
  ProxyOptions options_;
  std::unique_ptr<ProxyServer> server_;
};

}  // namespace kdb::proxy
