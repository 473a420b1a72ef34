// What is where in a data directory; FORMAT.md has the whole list.
#pragma once

#include <string>

namespace kdb::datadir {

struct Paths {
  std::string dir;

  std::string log() const { return dir + "/log"; }          // the raft log
  std::string state() const { return dir + "/state"; }      // the engine of the state machine
  std::string catalog() const { return dir + "/catalog"; }  // as a kv server has cached it
  std::string lookups() const { return dir + "/lookups"; }  // pkg/kv/lookup_journal.h
  std::string anchor() const { return dir + "/anchor"; }    // pkg/server/anchors/FORMAT.md

  // Snapshots (pkg/snapshot/FORMAT.md).
  std::string incoming() const { return dir + "/incoming"; }  // being fetched
  std::string intent() const { return dir + "/install"; }     // `incoming` is whole and wanted
  std::string replaced() const { return dir + "/replaced"; }  // the state before it
  std::string copies() const { return dir + "/copies"; }      // of the state, for other members
};

}  // namespace kdb::datadir
