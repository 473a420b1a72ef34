// Tells the catalogs of a recovered meta group from those of the lost one.
#pragma once

#include <cstdint>

#include "proto/catalog.pb.h"

namespace kdb::rpc {

// A recovery starts the catalog's versions at a higher multiple of this (ctl::kIndexBaseStep).
inline constexpr uint64_t kVersionsPerGeneration = 1'000'000'000;

// Each recovery raises it. So does a log of a billion entries: alone, it proves no recovery.
inline uint64_t GenerationOf(const catalog::Catalog& catalog) {
  return catalog.version() / kVersionsPerGeneration;
}

}  // namespace kdb::rpc
