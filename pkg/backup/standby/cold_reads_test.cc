// A copy starts the disk reads of its commands early, while that pays.
#include "pkg/backup/standby/fixture_test.h"
#include "pkg/testing/engine/cold_engine.h"

namespace kdb::backup {
namespace {

class StandbyColdReadsTest : public StandbyTest {
 protected:
  struct Work {
    int waits = 0;     // for the disk
    int dry_runs = 0;  // each command here has one look-up
  };

  void Begin(bool disk_starts_reads) {
    wrap_engine_ = [this, disk_starts_reads](OwnedEngine engine) {
      auto cold = std::make_unique<storage::ColdEngine>(std::move(engine));
      cold->starts_reads = disk_starts_reads;
      cold->on_attempt = [this] { ++work_.dry_runs; };
      cold->read_disk = [this] {
        ++work_.waits;
        return absl::OkStatus();
      };
      return cold;
    };
    BeginStandby();
  }
  // All keys are in one group.
  void WriteHot(int commands) {
    for (int i = 0; i < commands; ++i) cluster_.Run("APPEND {tag}hot more");
  }
  void WriteCold(int commands) {
    for (int i = 0; i < commands; ++i) cluster_.Run(fmt::format("APPEND {{tag}}{} v", ++keys_));
  }
  Work Replay() {
    Pass(1);
    work_ = {};
    // This engine caches no written record, so the sender's reads would count too.
    std::optional<Work> of_replay;
    standby_.groups.before = [&](std::string_view) {
      of_replay = of_replay.value_or(work_);
      return absl::OkStatus();
    };
    CatchUp();
    standby_.groups.before = [](std::string_view) { return absl::OkStatus(); };
    EXPECT_TRUE(ForcedGives(cluster_.Served()));
    EXPECT_GT(of_replay.value().waits, 0);
    return of_replay.value();
  }

 private:
  Work work_;
  int keys_ = 0;
};

TEST_F(StandbyColdReadsTest, WaitsOnceForManyColdRecords) {
  Begin(/*disk_starts_reads=*/true);
  WriteCold(200);
  EXPECT_LT(Replay().waits, 50);
}

TEST_F(StandbyColdReadsTest, FindsColdRecordsAmongCachedOnes) {
  Begin(/*disk_starts_reads=*/true);
  for (int i = 0; i < 20; ++i) {
    WriteHot(22);
    WriteCold(10);
  }
  EXPECT_LT(Replay().waits, 50);
}

TEST_F(StandbyColdReadsTest, TakesSamplesOfCachedRecordsUntilOneIsCold) {
  Begin(/*disk_starts_reads=*/true);
  WriteHot(1000);
  WriteCold(200);
  const Work work = Replay();
  EXPECT_LT(work.dry_runs, 600);
  EXPECT_LT(work.waits, 50);
}

TEST_F(StandbyColdReadsTest, SamplesFindColdRecordsThatAlternateWithCachedOnes) {
  Begin(/*disk_starts_reads=*/true);
  WriteHot(1000);
  for (int i = 0; i < 200; ++i) {
    WriteCold(1);
    WriteHot(1);
  }
  EXPECT_LT(Replay().waits, 50);
}

TEST_F(StandbyColdReadsTest, TakesOnlySamplesIfTheDiskStartsNoReads) {
  Begin(/*disk_starts_reads=*/false);
  WriteCold(1000);
  EXPECT_LT(Replay().dry_runs, 400);
}

}  // namespace
}  // namespace kdb::backup
