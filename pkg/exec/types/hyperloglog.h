// A HyperLogLog in the bytes that Redis uses, so that values can go from one to the other with GET
// and SET (FORMAT.md, "HyperLogLog").
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace kdb::exec {

// Results are the same on every machine. Not thread-safe.
class HyperLogLog {
 public:
  static constexpr size_t kRegisters = 1 << 14;
  static constexpr size_t kHeaderBytes = 16;
  // No valid value is longer: a sparse one takes at most two bytes for each register.
  static constexpr size_t kMaxBytes = kHeaderBytes + 2 * kRegisters;

  // Whether a string has the header of a HyperLogLog and, if it is dense, the right length.
  static bool IsOne(std::string_view bytes);
  // The count that Redis has left in such a string, if it is still valid.
  static std::optional<int64_t> CachedCount(std::string_view bytes);

  // These three take a string that passes IsOne. The last two need a dense one, and give the
  // results of Merge with Count, and of Merge, Add and Encode, without unpacking all registers.
  static bool IsDense(std::string_view bytes);
  static int64_t CountDense(std::string_view bytes);
  static bool AddToDense(std::string& bytes, std::string_view element);

  // Raises the registers to those of a string that passes IsOne. False: the string is damaged, and
  // the object must not be used further.
  bool Merge(std::string_view bytes);
  // Returns whether a register has changed.
  bool Add(std::string_view element);
  int64_t Count() const;
  // The result has no cached count. It is dense if a merged string was, or if it outgrows the
  // sparse form.
  std::string Encode() const;

 private:
  void MergeDense(std::string_view body);
  bool MergeSparse(std::string_view body);
  void AppendDense(std::string& out) const;
  // False: the registers do not fit the sparse form.
  bool AppendSparse(std::string& out) const;

  std::array<uint8_t, kRegisters> registers_{};
  bool dense_ = false;
};

}  // namespace kdb::exec
