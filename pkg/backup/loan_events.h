// Reads the ops of rounds (pkg/rounds) out of logged batches.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "pkg/wire/batch.h"
#include "pkg/wire/loan.h"
#include "proto/backup.pb.h"

namespace kdb::backup {

// One op of an attempt. The log has no answers, so the group may have refused it.
struct LoanEvent {
  enum class Kind : uint8_t {
    kLend,
    kRun,
    kReturn,  // with an outcome, so the run has committed
    kAbort,   // a return without an outcome
    kForget,
  };
  Kind kind = Kind::kLend;
  wire::LoanId id = {};
  bool has_lenders = false;     // kRun
  std::string_view batch = {};  // kRun: the clients' ops
};

// Returns them in the batch's order. The views point into the batch's bytes.
std::vector<LoanEvent> LoanEventsOf(const wire::Batch& batch);

inline wire::LoanId IdOf(const backuppb::OpenLoan& loan) {
  return {loan.home(), loan.deadline_ms(), loan.high(), loan.low()};
}

}  // namespace kdb::backup
