// Passes look-ups on, and counts how often each name has lost an address.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "pkg/base/mutex.h"
#include "pkg/net/name_client.h"

namespace kdb::net {

class MoveCounter final : public NameClient {
 public:
  static constexpr size_t kMaxNames = 1 << 16;  // beyond that, all counts start again

  explicit MoveCounter(std::unique_ptr<NameClient> client) : client_(std::move(client)) {}

  void LookUp(const std::string& host, Done done) override;
  // A failed look-up is no move. May be called on any thread.
  uint64_t MovesOf(const std::string& host) const;

 private:
  struct Name {
    IpAddresses found;
    uint64_t moves = 0;
  };

  void NoteFound(const std::string& host, const IpAddresses& found);

  mutable Mutex mu_;
  std::map<std::string, Name> names_ ABSL_GUARDED_BY(mu_);
  const std::unique_ptr<NameClient> client_;  // last: its answers need the rest
};

}  // namespace kdb::net
