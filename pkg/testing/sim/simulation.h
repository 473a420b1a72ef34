// One run of the simulation: a cluster, its clients, faults for a while; then all is healed and
// everything must be right.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "pkg/testing/sim/scenario.h"

namespace kdb::sim {

struct Report {
  std::vector<std::string> problems{};  // none: the run passed
  uint64_t trace_hash = 0;              // the same for the same seed
  size_t calls = 0;
  size_t done = 0;                 // answered
  size_t done_in_faults = 0;       // of these, before all was healed
  std::vector<uint64_t> faults{};  // tried, by Fault
  size_t unknown = 0;              // outcomes
  size_t timeouts = 0;             // calls that did not happen
  uint64_t changes = 0;            // carried out, and the next two: as World has them
  uint64_t transfers = 0;
  uint64_t snapshots = 0;
  uint64_t lease_reads = 0;
  uint64_t moved_slots = 0;  // before all was healed
  uint64_t cancels = 0;      // of moves
  uint64_t retired = 0;      // groups
  uint64_t steps = 0;        // these two as World has them
  uint64_t held = 0;
  uint64_t whole_sets = 0;  // reads that found all of the copied set
  uint64_t elements = 0;    // popped from queues
  uint64_t put_backs = 0;
  uint64_t restored_backups = 0;
  uint64_t restored_times = 0;  // from the archive
  uint64_t restored_copies = 0;
  uint64_t bank_transfers = 0;
  uint64_t decisions = 0;  // these four as SlotWatch has them
  uint64_t holds = 0;
  uint64_t key_loans = 0;
  uint64_t slot_loans = 0;
  uint64_t tries_answered = 0;                 // scripts that needed no log
  uint64_t tries_logged = 0;                   // scripts that were tried as reads in vain
  std::map<std::string, uint64_t> rescues{};   // how often each case of a rescue came about
  std::map<std::string, uint64_t> upgrades{};  // the cases of Upgrade and OldCluster
  std::map<std::string, uint64_t> standbys{};  // as World has them
  double simulated_seconds = 0;
  std::set<std::string> rows{};  // of the command table, that have succeeded
};

// A function of the scenario alone. Broken invariants end the process (KDB_CHECK).
Report Run(const Scenario& scenario, bool print_trace);

}  // namespace kdb::sim
