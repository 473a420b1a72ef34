#include "pkg/tls/openssl.h"

#include <gtest/gtest.h>
#include <openssl/crypto.h>

#include <cstdlib>

namespace kdb::tls {
namespace {

// Ends with code 1 if OpenSSL cleans up.
void UseOpenSslAndExit() {
  TakeError();
  if (OPENSSL_atexit([] { std::_Exit(1); }) != 1) std::_Exit(2);
  std::exit(0);  // NOLINT(concurrency-mt-unsafe): the child has one thread
}

TEST(OpenSslDeathTest, ItsStateOutlivesExitForThreadsThatStillRun) {
  EXPECT_EXIT(UseOpenSslAndExit(), ::testing::ExitedWithCode(0), "");
}

}  // namespace
}  // namespace kdb::tls
