// A CA for tests, which hands out ready credentials.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "pkg/base/clock.h"
#include "pkg/tls/authority.h"
#include "pkg/tls/credentials.h"
#include "pkg/tls/policy.h"

namespace kdb::testing {

class TestAuthority {
 public:
  // Handshakes check dates by the real clock.
  static int64_t Now() { return SystemClock().WallMillis() / 1000; }

  const std::string& certificate() const { return ca_.certificate; }

  tls::Pem Issue(const tls::Request& request) const {
    tls::KeyPair issued = tls::Issue(ca_, request, Now()).value();
    return {std::move(issued.certificate), std::move(issued.key), ca_.certificate};
  }
  tls::Pem Issue(tls::Role role, const std::string& domain = "test") const {
    return Issue(
        {.name = std::string(tls::NameOf(role)), .uris = {tls::Identity{domain, role}.Uri()}});
  }

  static std::shared_ptr<const tls::Context> Load(const tls::Pem& pem,
                                                  tls::Use use = tls::Use::kCluster) {
    return tls::Context::Load(pem, {.use = use}, Now()).value();
  }
  static std::shared_ptr<tls::Credentials> CredentialsOf(const tls::Pem& pem,
                                                         tls::Use use = tls::Use::kCluster) {
    return std::make_shared<tls::Credentials>(Load(pem, use));
  }
  tls::Policy Require(tls::Role role, const std::string& domain = "test") const {
    return {tls::Mode::kRequire, CredentialsOf(Issue(role, domain))};
  }

 private:
  const tls::KeyPair ca_ = tls::NewAuthority("test", Now()).value();
};

}  // namespace kdb::testing
