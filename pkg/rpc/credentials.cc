#include "pkg/rpc/credentials.h"

#include <fmt/format.h>
#include <grpc/grpc_security.h>
#include <grpcpp/security/tls_certificate_provider.h>
#include <grpcpp/security/tls_certificate_verifier.h>
#include <grpcpp/security/tls_credentials_options.h>

#include <span>
#include <utility>

#include "pkg/base/check.h"
#include "pkg/base/mutex.h"
#include "pkg/rpc/guard.h"
#include "pkg/tls/chain.h"
#include "pkg/tls/credentials.h"

namespace kdb::rpc {
namespace {

std::string_view ViewOf(const grpc_slice& slice) {
  return {reinterpret_cast<const char*>(GRPC_SLICE_START_PTR(slice)), GRPC_SLICE_LENGTH(slice)};
}

std::vector<std::string> PropertyValues(const grpc_auth_context* peer, const char* name) {
  std::vector<std::string> values;
  grpc_auth_property_iterator it = grpc_auth_context_find_properties_by_name(peer, name);
  while (const grpc_auth_property* property = grpc_auth_property_iterator_next(&it)) {
    values.emplace_back(property->value, property->value_length);
  }
  return values;
}

// It uses gRPC's C interface, which can ask for the certificate at each handshake. The C++ one can
// only watch files, and would load them without our checks.
class ReloadingCredentials final : public grpc::ServerCredentials {
 public:
  ReloadingCredentials(std::shared_ptr<const tls::Credentials> credentials, Guard& guard)
      : credentials_(std::move(credentials)),
        guard_(guard),
        native_(grpc_ssl_server_credentials_create_with_options(
            grpc_ssl_server_credentials_create_options_using_config_fetcher(
                GRPC_SSL_REQUEST_AND_REQUIRE_CLIENT_CERTIFICATE_AND_VERIFY, Fetch, this))) {
    KDB_CHECK(native_ != nullptr);
    grpc_server_credentials_set_auth_metadata_processor(native_, {Authorize, nullptr, this});
  }
  ~ReloadingCredentials() override { grpc_server_credentials_release(native_); }

  void SetAuthMetadataProcessor(const std::shared_ptr<grpc::AuthMetadataProcessor>&) override {
    KDB_CHECK(false, "the guard is the only processor");
  }

 private:
  int AddPortToServer(const std::string& address, grpc_server* server) override {
    return grpc_server_add_http2_port(server, address.c_str(), native_);
  }

  static grpc_ssl_certificate_config_reload_status Fetch(
      void* state, grpc_ssl_server_certificate_config** config) {
    auto& self = *static_cast<ReloadingCredentials*>(state);
    MutexLock lock(self.mu_);
    const auto context = self.credentials_->current();
    if (std::exchange(self.fetched_, context) == context) {
      return GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_UNCHANGED;
    }
    const tls::Pem& pem = context->pem();
    const grpc_ssl_pem_key_cert_pair own{pem.key.c_str(), pem.certificate.c_str()};
    *config = grpc_ssl_server_certificate_config_create(tls::MarkedAuthorities(*context).c_str(),
                                                        &own, 1);
    return GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_NEW;
  }

  static void Authorize(void* state, grpc_auth_context* peer, const grpc_metadata* metadata,
                        size_t count, grpc_process_auth_metadata_done_cb done, void* call) {
    std::string_view method;
    for (const grpc_metadata& entry : std::span(metadata, count)) {
      if (ViewOf(entry.key) == ":path") method = ViewOf(entry.value);
    }
    const std::vector<std::string> names = PropertyValues(peer, GRPC_X509_CN_PROPERTY_NAME);
    const absl::Status status = static_cast<ReloadingCredentials*>(state)->guard_.AdmitCall(
        method, PropertyValues(peer, GRPC_PEER_URI_PROPERTY_NAME),
        names.empty() ? std::string() : names.front());
    const std::string message(status.message());
    done(call, nullptr, 0, nullptr, 0, static_cast<grpc_status_code>(status.code()),
         message.c_str());
  }

  const std::shared_ptr<const tls::Credentials> credentials_;
  Guard& guard_;
  Mutex mu_;
  std::shared_ptr<const tls::Context> fetched_ ABSL_GUARDED_BY(mu_);
  grpc_server_credentials* const native_;
};

// gRPC has verified the server's chain when it asks this.
class ServerRoleVerifier final : public grpc::experimental::ExternalCertificateVerifier {
 public:
  using Request = grpc::experimental::TlsCustomVerificationCheckRequest;

  explicit ServerRoleVerifier(std::shared_ptr<const tls::Context> context)
      : context_(std::move(context)) {}

  bool Verify(Request* request, std::function<void(grpc::Status)>, grpc::Status* status) override {
    std::vector<std::string> uris;
    for (const grpc::string_ref& uri : request->uri_names())
      uris.emplace_back(uri.data(), uri.size());
    const absl::StatusOr<tls::Role> role = context_->RoleOf(uris);
    if (!role.ok()) {
      *status = {grpc::PERMISSION_DENIED, std::string(role.status().message())};
    } else if (*role != tls::Role::kKv && *role != tls::Role::kMeta) {
      *status = {grpc::PERMISSION_DENIED,
                 fmt::format("the server has role {}, not kv or meta", tls::NameOf(*role))};
    }
    return true;  // the answer is final
  }
  void Cancel(Request*) override {}

 private:
  const std::shared_ptr<const tls::Context> context_;
};

}  // namespace

std::shared_ptr<grpc::ServerCredentials> ServerCredentials(
    std::shared_ptr<const tls::Credentials> credentials, Guard& guard) {
  return std::make_shared<ReloadingCredentials>(std::move(credentials), guard);
}

std::shared_ptr<const tls::Context> DialingContext(const tls::Policy& tls) {
  return tls.dials() ? tls.credentials->current() : nullptr;
}

std::shared_ptr<grpc::ChannelCredentials> ChannelCredentials(
    const std::shared_ptr<const tls::Context>& context) {
  namespace experimental = grpc::experimental;
  if (context == nullptr) return grpc::InsecureChannelCredentials();
  const tls::Pem& pem = context->pem();
  const std::string authorities = tls::MarkedAuthorities(*context);
  if (context->use() == tls::Use::kDialing) {
    return grpc::SslCredentials({authorities, pem.key, pem.certificate});
  }
  const grpc::GrpcLibraryCodegen library;  // the options need gRPC to be initialized
  experimental::TlsChannelCredentialsOptions options;
  options.set_certificate_provider(std::make_shared<experimental::StaticDataCertificateProvider>(
      authorities, std::vector<experimental::IdentityKeyCertPair>{{pem.key, pem.certificate}}));
  options.watch_root_certs();
  options.watch_identity_key_cert_pairs();
  options.set_check_call_host(false);
  options.set_certificate_verifier(
      experimental::ExternalCertificateVerifier::Create<ServerRoleVerifier>(context));
  return experimental::TlsCredentials(options);
}

}  // namespace kdb::rpc
