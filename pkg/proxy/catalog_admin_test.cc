#include "pkg/proxy/catalog_admin.h"

#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include <atomic>
#include <future>

#include "pkg/base/mutex.h"
#include "pkg/rpc/channel.h"
#include "proto/meta.grpc.pb.h"

namespace kdb::proxy {
namespace {

// Answers queries only while it is open.
class Gate final : public metapb::Meta::Service {
 public:
  grpc::Status Query(grpc::ServerContext*, const metapb::QueryRequest*,
                     metapb::QueryReply*) override {
    MutexLock lock(mu_);
    ++asked_;
    changed_.NotifyAll();
    while (!open_) changed_.Wait(mu_);
    return grpc::Status::OK;
  }
  void Open() {
    MutexLock lock(mu_);
    open_ = true;
    changed_.NotifyAll();
  }
  void NoteAnswer() {
    MutexLock lock(mu_);
    ++answered_;
    changed_.NotifyAll();
  }
  void WaitUntilAsked() {
    MutexLock lock(mu_);
    while (asked_ == 0) changed_.Wait(mu_);
  }
  // How often it was asked by the time that `n` have their answer.
  int AskedFor(int n) {
    MutexLock lock(mu_);
    while (answered_ < n) changed_.Wait(mu_);
    return asked_;
  }

 private:
  Mutex mu_;
  CondVar changed_;
  bool open_ ABSL_GUARDED_BY(mu_) = false;
  int asked_ ABSL_GUARDED_BY(mu_) = 0;
  int answered_ ABSL_GUARDED_BY(mu_) = 0;
};

TEST(CatalogAdminTest, OneQuestionAnswersAllWhoWait) {
  Gate meta;
  grpc::ServerBuilder builder;
  builder.RegisterService(&meta);
  int port = 0;
  std::unique_ptr<grpc::Server> server = *rpc::StartServer(builder, "127.0.0.1:0", &port);
  // Nobody gives up here, however slow the machine is.
  constexpr auto kPatience = std::chrono::minutes(10);
  auto catalog = NewMetaCatalogAdmin(
      {.seeds = {"127.0.0.1:" + std::to_string(port)}, .attempt = kPatience}, Random(1), kPatience);
  auto ask = [&] {
    catalog->Query([&meta](const absl::StatusOr<metapb::QueryReply>&) { meta.NoteAnswer(); });
  };
  ask();
  meta.WaitUntilAsked();
  // Not by the first: what it says may be older than they are.
  for (int i = 0; i < 10; ++i) ask();
  meta.Open();
  EXPECT_EQ(meta.AskedFor(11), 2);
}

// Slots 5 and 6 are to move from group 1 to group 2. Slot 5 has arrived.
class MovingMeta final : public metapb::Meta::Service {
 public:
  enum End { kArrives, kCancelled, kNever };
  explicit MovingMeta(End end) : end_(end) {}

  grpc::Status Move(grpc::ServerContext*, const metapb::MoveRequest*, metapb::MoveReply*) override {
    return grpc::Status::OK;
  }
  // The move ends after the first look.
  grpc::Status ListMoves(grpc::ServerContext*, const metapb::ListMovesRequest*,
                         metapb::ListMovesReply* reply) override {
    const bool ended = looks++ > 0 && end_ != kNever;
    catalog::SlotRange& range = *reply->mutable_catalog()->add_slots();
    range.set_gid(2);
    range.set_first(5);
    range.set_last(ended && end_ == kArrives ? 6 : 5);
    if (ended) return grpc::Status::OK;
    catalog::Move& move = *reply->mutable_catalog()->add_moves();
    move.set_to(2);
    move.add_slots(6);
    return grpc::Status::OK;
  }

  absl::Status AskToMove() {
    grpc::ServerBuilder builder;
    builder.RegisterService(this);
    int port = 0;
    std::unique_ptr<grpc::Server> server = *rpc::StartServer(builder, "127.0.0.1:0", &port);
    constexpr auto kPatience = std::chrono::minutes(10);
    std::promise<absl::Status> outcome;
    auto catalog =
        NewMetaCatalogAdmin({.seeds = {"127.0.0.1:" + std::to_string(port)}, .attempt = kPatience},
                            Random(1), kPatience, end_ == kNever ? 0 * kPatience : kPatience);
    catalog->Move(2, {5, 6}, [&outcome](const absl::Status& status) { outcome.set_value(status); });
    return outcome.get_future().get();
  }

  std::atomic<int> looks = 0;

 private:
  const End end_;
};

TEST(CatalogAdminTest, AMoveIsDoneWhenAllSlotsHaveArrived) {
  MovingMeta meta(MovingMeta::kArrives);
  EXPECT_EQ(meta.AskToMove(), absl::OkStatus());
  EXPECT_EQ(meta.looks, 2);
}

TEST(CatalogAdminTest, AMoveThatIsCancelledOrTakesLongSaysHowFarItIs) {
  EXPECT_EQ(MovingMeta(MovingMeta::kCancelled).AskToMove().message(),
            "the slot migration was cancelled: shard group 2 has 1 of the 2 slots");
  EXPECT_EQ(MovingMeta(MovingMeta::kNever).AskToMove().message(),
            "the slot migration is still running: 1 of 2 slots are left; repeat the command to "
            "wait for them");
}

}  // namespace
}  // namespace kdb::proxy
