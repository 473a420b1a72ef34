// A text that grows while a native function works, within the script's memory.
#pragma once

#include <string>
#include <string_view>

#include "pkg/script/heap.h"

namespace kdb::script {

class TextBuffer {
 public:
  explicit TextBuffer(Heap& heap) : heap_(heap) {}

  void Append(std::string_view piece) {
    heap_.meter().Pay(Cost::kAppending, piece.size());
    heap_.CheckRoom(text_.size() + piece.size());
    text_.append(piece);
  }
  void Append(char c) { Append(std::string_view(&c, 1)); }
  std::string_view view() const { return text_; }
  String* Finish() const { return heap_.Intern(text_); }

 private:
  Heap& heap_;
  std::string text_;
};

}  // namespace kdb::script
