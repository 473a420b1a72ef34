#include "pkg/base/sha1.h"

#include <openssl/evp.h>

#include "pkg/base/check.h"

namespace kdb {

std::array<uint8_t, 20> Sha1(std::string_view text) {
  // Fetching the algorithm takes longer than hashing a short script, so it is done only once.
  static const EVP_MD* const kAlgorithm = EVP_MD_fetch(nullptr, "SHA1", nullptr);
  std::array<uint8_t, 20> digest{};
  const int result =
      EVP_Digest(text.data(), text.size(), digest.data(), nullptr, kAlgorithm, nullptr);
  KDB_CHECK(result == 1, "OpenSSL cannot compute SHA-1; check the providers in openssl.cnf");
  return digest;
}

std::string Sha1Hex(std::string_view text) {
  std::string hex;
  for (const uint8_t byte : Sha1(text)) {
    hex += "0123456789abcdef"[byte >> 4];
    hex += "0123456789abcdef"[byte & 15];
  }
  return hex;
}

}  // namespace kdb
