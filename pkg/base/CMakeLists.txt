kdb_package(base DEPS absl::status absl::statusor absl::any_invocable absl::span fmt::fmt Threads::Threads)
target_link_libraries(kdb_base PRIVATE OpenSSL::Crypto)
