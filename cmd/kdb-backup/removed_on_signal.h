// Keeps Ctrl-C from leaving a copy of the data on the disk.
#pragma once

#include <string>

namespace kdb {

// While it exists, SIGINT, SIGTERM and SIGHUP remove a file or a tree before they end the process.
// Ignored signals stay ignored. Only the main thread makes these, and it destroys the newest first.
class RemovedOnSignal {
 public:
  explicit RemovedOnSignal(std::string path);
  ~RemovedOnSignal();
  RemovedOnSignal(const RemovedOnSignal&) = delete;
  RemovedOnSignal& operator=(const RemovedOnSignal&) = delete;

 private:
  static void Handle(int number);

  const std::string path_;
  const RemovedOnSignal* const older_;
};

}  // namespace kdb
