// Reads the changes of an overlay in the form in which they pass between groups.
#pragma once

#include <cstddef>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "pkg/storage/engine.h"
#include "pkg/storage/overlay.h"
#include "pkg/wire/import.h"

namespace kdb::kv {

// Shows an overlay's changes to a function. `is_new`: the records below the overlay lack the key.
class ChangeVisitor final : public storage::WriteBatch {
 public:
  using Visit = absl::FunctionRef<void(const wire::Change& change, bool is_new)>;
  static void ForEach(const storage::Overlay& overlay, Visit visit) {
    ChangeVisitor visitor(visit);
    overlay.AddTo(visitor);
  }

  void Put(std::string_view key, std::string_view value) override {
    visit_({.key = key, .value = value}, false);
  }
  void Insert(std::string_view key, std::string_view value) override {
    visit_({.key = key, .value = value}, true);
  }
  void Delete(std::string_view key) override { visit_({wire::Change::Kind::kDelete, key}, false); }
  void DeleteRange(std::string_view begin, std::string_view end) override {
    visit_({wire::Change::Kind::kDeleteRange, begin, end}, false);
  }
  void Clear() override {}
  size_t bytes() const override { return 0; }
  size_t count() const override { return 0; }

 private:
  explicit ChangeVisitor(Visit visit) : visit_(visit) {}
  Visit visit_;
};

}  // namespace kdb::kv
