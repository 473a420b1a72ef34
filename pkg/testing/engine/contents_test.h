// The records of an engine as a map, for comparing them with a model.
#pragma once

#include <gtest/gtest.h>

#include <map>
#include <string>

#include "pkg/storage/engine.h"

namespace kdb::storage {

using Model = std::map<std::string, std::string>;

inline Model Contents(Iterator& it) {
  Model contents;
  for (it.SeekToFirst(); it.Valid(); it.Next()) {
    contents.emplace(std::string(it.key()), std::string(it.value()));
  }
  EXPECT_TRUE(it.status().ok()) << it.status();
  return contents;
}
inline Model Contents(const Reader& reader) { return Contents(*reader.NewIterator("", "")); }

}  // namespace kdb::storage
