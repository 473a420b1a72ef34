#include "pkg/rocks/patience.h"

#include <utility>

#include "pkg/rocks/without_counters.h"

namespace kdb::rocks {
namespace {

class PatientEnv final : public rocksdb::EnvWrapper {
 public:
  PatientEnv(const std::shared_ptr<rocksdb::FileSystem>& fs, std::shared_ptr<Patience> patience)
      : EnvWrapper(rocksdb::NewCompositeEnv(fs)), patience_(std::move(patience)) {
    // RocksDB asks for these, not for the calls that EnvWrapper passes on.
    file_system_ = fs;
    system_clock_ = target()->GetSystemClock();
  }

  // Flushes are what RocksDB does with high priority, beside deleting files.
  void Schedule(void (*run)(void*), void* arg, Priority pool, void* tag,
                void (*cancel)(void*)) override {
    auto job = std::make_unique<Job>(
        Job{.run = run, .cancel = cancel, .arg = arg, .pool = pool, .patience = patience_});
    EnvWrapper::Schedule(&Run, job.release(), pool, tag, &Cancel);
  }

 private:
  struct Job {
    void (*run)(void*);
    void (*cancel)(void*);  // may be null
    void* arg;
    Priority pool;
    std::shared_ptr<Patience> patience;  // shared: the job may end after its database
  };

  static void Run(void* arg) {
    const std::unique_ptr<Job> job(static_cast<Job*>(arg));
    const WithoutCounters uncounted;
    job->patience->RunJob([&job] { job->run(job->arg); }, job->pool == Priority::HIGH);
  }
  static void Cancel(void* arg) {
    const std::unique_ptr<Job> job(static_cast<Job*>(arg));
    if (job->cancel != nullptr) job->cancel(job->arg);
  }

  const std::shared_ptr<Patience> patience_;  // shared with the engine and the file system
};

}  // namespace

void Patience::RunJob(const std::function<void()>& job, bool is_flush) {
  const std::thread::id self = std::this_thread::get_id();
  {
    MutexLock lock(mu_);
    jobs_[self] = is_flush;
  }
  job();
  MutexLock lock(mu_);
  jobs_.erase(self);
}

void Patience::Stop() {
  MutexLock lock(mu_);
  stopped_ = true;
}

bool Patience::stopped() const {
  MutexLock lock(mu_);
  return stopped_;
}

bool Patience::IsFlushLocked() const {
  auto job = jobs_.find(std::this_thread::get_id());
  return job != jobs_.end() && job->second;
}

bool Patience::BeginWait(const absl::Status& why) {
  MutexLock lock(mu_);
  if (stopped_ || !jobs_.contains(std::this_thread::get_id())) return false;
  if (IsFlushLocked() && ++waiting_flushes_ == 1) listener_(why);
  return true;
}

void Patience::EndWait() {
  MutexLock lock(mu_);
  if (IsFlushLocked() && --waiting_flushes_ == 0) listener_(absl::OkStatus());
}

std::shared_ptr<rocksdb::Env> NewPatientEnv(const std::shared_ptr<rocksdb::FileSystem>& fs,
                                            std::shared_ptr<Patience> patience) {
  return std::make_shared<PatientEnv>(fs, std::move(patience));
}

}  // namespace kdb::rocks
