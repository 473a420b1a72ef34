// The context that new connections use. It can be replaced while the process runs.
#pragma once

#include <memory>
#include <utility>

#include "pkg/base/mutex.h"
#include "pkg/tls/context.h"

namespace kdb::tls {

// Thread-safe.
class Credentials {
 public:
  explicit Credentials(std::shared_ptr<const Context> context) : context_(std::move(context)) {}

  std::shared_ptr<const Context> current() const {
    MutexLock lock(mu_);
    return context_;
  }
  void Replace(std::shared_ptr<const Context> context) {
    MutexLock lock(mu_);
    context_.swap(context);
  }

 private:
  mutable Mutex mu_;
  std::shared_ptr<const Context> context_ ABSL_GUARDED_BY(mu_);
};

}  // namespace kdb::tls
